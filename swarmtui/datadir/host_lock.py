"""The host's lock, and how its process ends; a module of its own, for it is read before anything is imported that takes long."""

LOCK_NAME = "host.lock"  # in the cluster's directory; held (flock) for as long as the host lives
LOG_NAME = "host.log"  # beside it
LOCKED_STATUS = 4  # another host holds it
