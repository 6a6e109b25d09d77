"""Finds what `i` and `I` replay, and tells the stories of tasks and updates as a few steps each.

This is pure logic. The Raft screen draws the managers' own steps. `story_player` plays a story, and
`panes.teaching.story_pane` draws it.

catalogue       the managers' steps and the story for an entry, a fault or an election; start here
own_changes     what the commands of this console did
reports         what a replay is made from
story           the steps of a story, and what the cards show after each
changes         the story of a change, or of a fault's tasks
turning_points  which steps a story tells
fault_steps     the faults of one command
task_facts      which tasks were created, and how they ended
task_steps      one task, from its creation until it runs
lost_tasks      the tasks of failed nodes: dead, replaced or waiting
rollouts        a service's updates and rollbacks, and their slots
update_steps    those as steps

An arrow is drawn only if a node's report proves that the message arrived. A step has a time only if a node reported it.
"""
