"""Constants for the host's lock and exit status, kept separate so that they can be imported quickly."""

LOCK_NAME = "host.lock"  # in the cluster's directory; held (flock) for as long as the host lives
LOCKED_STATUS = 4  # the host's exit status if another host holds the lock
