"""The files in a cluster's `.swarmtui/` directory, shared by the host, the client and commands."""
