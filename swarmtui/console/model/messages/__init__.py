"""Keeps the Raft messages that the managers report while the live diagram is open.

live_messages  takes the reports; start here
flights        pairs the sender's and the receiver's report of each message
rows           decides which messages get a row of the diagram, and which share one
counts         counts the votes that a candidate has got, and the copies that a leader knows of
"""
