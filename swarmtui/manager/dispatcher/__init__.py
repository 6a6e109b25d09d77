"""The leader's side of agent sessions.

dispatcher      handles the agents' messages and sends them their tasks
sessions        tracks what each agent has yet to be sent
reports         writes the task statuses that agents report to the store
node_health     decides whether each node is Ready, Unknown or Down
silence_clock   tracks heartbeat deadlines
"""
