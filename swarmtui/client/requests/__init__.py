"""Sends reads and writes to the managers, and retries them across a change of leader.

writes          retries a write until its outcome is known, and numbers it so that a retry is not applied twice
leader_finder   makes one attempt to deliver writes to the leader
write_watchdog  cancels a late attempt once there is a better way to the leader
quorum_reads    reads keys from several managers in one round trip
coalescing      batches concurrent requests
"""
