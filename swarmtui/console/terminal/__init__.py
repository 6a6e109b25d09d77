"""Low-level terminal code: minimal repaints, hangups, the clipboard, screenshots and Textual's private API.

`running` runs the application, `screen_diff` sends only the changed cells, and `hangup` handles signals. `clipboard`
and `screen_files` copy and save. `input_backlog` keeps input from waiting for frames, and `modifier_keys`
tells which keys to ignore. `textual_internals` holds every use of the private API.
"""
