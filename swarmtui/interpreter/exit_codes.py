"""The exit codes of the command line; the client's and the commands' own errors carry theirs (3: unknown, 4: try later)."""

DONE, FAILED, USAGE, INTERRUPTED = 0, 1, 2, 130
