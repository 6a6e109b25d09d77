"""Finds the running tasks that are older than an edit, and says which of them `up --wait` restarts.

rule        which services are the project's own programs, and which files each can read: start here
scan        the newest edit of each service's files
older_tasks the tasks that started before that edit
"""
