"""Reads and validates a project's files, before anything is changed. Start with `project`.

project          reads the project that `up` is to start
loaded_project   the result: where its services and its data come from
cluster_files    the selected files with their variables
all_services     a project's services, with those that the command does not select
file_choice      which files a cluster uses (`file_rules`: the decisions)
manual_jobs      the error for a job that is named in place of a service
inherited        the variables that processes get from the shell and `.env`
shell            saves the variables from which the processes start
timing           `up --timing`
temporary_rules  refuses files that would lead a test to the development cluster's data
"""
