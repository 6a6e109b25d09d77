"""Restarts, rebuilds or syncs services when their files change.

`file_changes` reports changes in the `watched_directories`, `watched_files` matches them against the rules and the
`gitignore` patterns, and `actions` reacts, using `container_sync` to copy files.
`edit_report` says what was done, and `failures` when the restarted code fails.
"""
