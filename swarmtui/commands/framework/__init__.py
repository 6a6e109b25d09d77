"""The types and helpers that all commands are built from.

command            `Command`, `Parameter` and `Arguments`: start here
context, place     what a running command uses besides its arguments, and where it was invoked
errors             the errors that commands raise
signals            receives the signals that are not ignored
advice             makes an advised command select the same cluster
typed_words        repeats the user's command line without its secrets
output             the items that commands print
follow_ups         actions that the CLI runs after a command, such as opening the console
up_behind_console  finishes `up` while the console is already open
machine_api        the interface to this machine's files and processes
effects            predicts and describes the effect of a command on the quorum
request_log        records a client's requests for lessons
for_each           runs a command on several targets; `concurrently` runs several calls at once
options/           options that several commands share
index              a precomputed list of all commands, for help and completion
docker_text        formats values as Docker does
"""
