"""The leader's side of agent sessions: assignments, task reports and node health."""
