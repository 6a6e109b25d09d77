"""Runs a project on this machine.

up/, run/, down/  the plans of these commands, their facts and their steps: start with `up/`
apply/            the one plan by which `up`, `run` and `stack deploy` apply a project's files to the cluster
stack/            `stack deploy` and `stack rm`
restart           replaces a service's tasks, once its ports are free
project_config    `config`, which prints the project as `up` would read it
ports/            chooses the numbers of ports, and reports those that are taken
images/           builds container images
edits/            finds the tasks that are older than an edit; `source_files` walks the files, also for builds
watch/            reacts to changes in source files
recovery/         recovers an only manager whose log is damaged
temporary/        runs throwaway clusters for tests
teaching/         finds and plays lessons
"""
