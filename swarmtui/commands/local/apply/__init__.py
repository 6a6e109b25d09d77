"""Applies a project to a cluster that has a leader, for `up`, `run` and `stack deploy`. Start with `plan`.

inputs           the command's request, and the facts that the plan depends on
facts            gathers those from one snapshot of the store, and changes nothing
steps            what a plan consists of
records          translates a decision to the service's stored fields
carry_out        performs the steps, and plans again after a conflict
held_back        the changes that are not applied, because a dependency's port is taken
restart_order    which services stop before a process restarts for its variables
possible_writers which orphans and old tasks may still write to data
file_specs       compares a stored service with the file
orphans          --remove-orphans, also for `down`
applied          records what `up` has applied (`readings`: reads its files again)
unapplied        what has changed since, for `status --wait` (`differences`: the rules and the advice)
notes            what the user is told afterwards

changed_mounts, changed_values, common_data, database_tasks, dropped_mounts, edited_programs, orphan_writers,
outdated_processes, reassigned_ports and retries find one kind of fact each.
"""
