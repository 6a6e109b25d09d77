"""Turns what the nodes reported into stories: a write, a change of tasks or a takeover, as a few steps each.

This is pure logic. `story_player` plays a story, and `panes.teaching.story_pane` draws it. A lesson's messages and the
diagram of an election use the same exchanges.

story              the steps, and what the cards show after each
reports            what a story is made from
catalogue          the story of an entry, a fault or an election
turning_points     which steps each kind of story tells
roles              each manager's role and term at each step
entry_marks        when a log entry was appended
entry_facts        who wrote, stored and committed a log entry
write_steps        those facts as steps, up to the entry's commit or its replacement
entry_values       each manager's value of the entry's key at each of those steps
outcomes           what applying it did, such as a refused compare-and-swap
members            the managers at an index of the log
member_steps       a promotion or a demotion
fault_steps        the faults of one command, and a manager that catches up
fault_order        which side of a fault a step is shown on
quorum_steps       a lost quorum, and its return
leader_steps       an election in one step, and a paused leader that learns of it
election_messages  every reported message of an election
election_steps     an election's summary
vote_counts        the votes that its winner has counted at each step
task_facts         which tasks were created, and how they ended
task_steps         one task, from its creation until it runs
lost_tasks         the tasks of failed nodes: dead, replaced or waiting
rollouts           a service's updates and rollbacks, and their slots
update_steps       those as steps
lesson_messages    the exchanges for a lesson's page
own_changes        what the commands of this console did

An arrow is solid only if a node's report proves that the message arrived. A step has a time only if a node reported it.
"""
