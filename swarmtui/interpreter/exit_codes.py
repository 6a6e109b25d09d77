"""The CLI's own exit codes. Errors carry further ones: 3 for an unknown outcome, and 4 for "try again later"."""

DONE = 0
FAILED = 1
USAGE = 2
INTERRUPTED = 130
