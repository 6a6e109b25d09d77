"""The CLI's own exit codes. Errors carry further ones: 3 for an unknown outcome, and 4 for "try again later"."""

DONE, FAILED, USAGE, INTERRUPTED = 0, 1, 2, 130
