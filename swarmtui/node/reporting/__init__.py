"""Reports what happens in a node: as events, as log lines and to the clients that observe it.

`raft_events`, `store_events` and `refusals` make events, which `events` buffers. `observers` streams them, along with
the record changes from `record_steps`. `log_lines` formats the Raft log. `step_recorder` keeps a manager's
latest Raft steps, and `step_reports` streams them.
"""
