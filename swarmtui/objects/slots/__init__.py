"""What the tasks of one slot mean. The leader, the commands and the console share these pure rules.

lifecycle      whether a task is wanted, has ended, and ended by itself
outcomes       whether a task has passed or failed in an update
restart_rule   whether an ended or lost task is replaced
succession     which of a slot's tasks comes last
exits          how a slot's attempts ended, and how long it has been failing
account        all of that for each slot of a service; start here
crash_loops    which slots keep failing
"""
