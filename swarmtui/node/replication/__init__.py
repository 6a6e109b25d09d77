"""Runs the Raft core of a manager: feeds it messages and proposals, and carries out its disk writes and sends.

consensus         the driver: feeds the core, carries out its effects through `wiring`, and applies entries
writes            proposes a client's write on the leader, or forwards it there
proposals, reads  the writes and linearizable reads that wait for the core
leader_requests   the membership changes and leadership transfers that wait for the core
disk              performs the core's disk writes on one thread
compaction        takes snapshots, and frees what they replace; `snapshot_schedule` says when
peers             keeps one connection to each other node
"""
