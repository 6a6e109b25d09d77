"""Runs the Raft core of a manager: feeds it messages and proposals, and carries out its disk writes and sends."""
