"""Judges the health of a cluster, for the commands, the console and the Python API alike. Does no I/O.

Callers bring the facts, which they get by polling, from event streams or from a recording, and the time.

    status         what a poll of the cluster found: the fields of `status --format json`
    managers/      who leads, and how many managers may still fail
    convergence    how far a service is from its desired state, by the accounts of its slots (`objects.slots`)
    stalled_update whether an update on a Docker swarm waits for a dead node (`update_progress`: how far one is)
    swarm_advice   the next step for a service on a Docker swarm
    swarm_rollback whether a rollback on a Docker swarm leads to a version that works
    swarm_migration  whether Docker has stopped a migration, or lost a job with its node
    swarm_volumes  whether a service on a Docker swarm has left the node with its data, may do so, or waits for it
    one_off        the words for the service of a one-off command on a Docker swarm
    stopped_steps  whether another command has ended a service's `pre_start` steps
    slot_text      one slot's `slot_progress`, in words
    troubles       what is wrong with a service
    ports/         what is wrong with its ports
    port_advice    what to do about a taken port, and about a process that waits for one
    obstacles      which failing dependency keeps a service from starting
    unconfirmed    which tasks may have died with their node, although they are recorded as running
    verdict        a service's convergence and troubles together, with dead nodes and frozen tasks
    readiness      which verdicts end the wait of each command (`swarm_deploy`: of a deploy to a Docker swarm)
    working        whether a service works now: the verdict of `up --wait`, `status --wait` and the Python API
    time_limits    how long that verdict waits for a task
    jobs           whether the wait for a job goes on, and whether the job has failed
    faults         the injected faults that are in force
    problems       all of that as one list, which is empty if the cluster is healthy
    polled_facts   the facts for that list, from a poll
    notes          facts about ports that stand beside that list
    last_exit      the note on why a Docker swarm's task has ended, if no problem says so
    headline       the list in a word or two
"""
