"""Shows the presenter's screen in browsers, for `--share`.

`presenter` captures the screen, `frames` encodes its rows, `server` sends the changed ones as server-sent events, and
`page.html` draws them. `session` runs the server in a thread. Applications derive from the class in `app`.
`hidden_values` hides the credentials in records. `text_field` and `private_commands` keep what is typed while the
screen is hidden from the viewers. Only the number of viewers flows back to the application.

`saved_page` puts frames into one file, with `page.html` and `player.html`.
"""
