"""Pure drawing functions, shared by the console, the lessons and the lab. Each turns a small value into lines of text.

`ink` has the primitives and `styles` gives each ink (named style) its colours. `frame` draws a border with titles,
`node_card` one node, `cluster` a row of cards with their links and partitions, `log_boxes` and `log_indexes` the log,
`write_graph` the write rate, and `connection_graph` the users' connections. `bars` draws the header and the row of
keys. `caption` draws the captions and client requests of the lab and the lessons, and `sequence_diagram` messages.
`value_chip` draws a manager's value of a key. `contrast` keeps text readable, and
`emoji_width` keeps emoji from shifting a line.
"""
