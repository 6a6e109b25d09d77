"""Pure drawing functions, shared by the console, the lessons and the lab. Each turns a small value into lines of text.

`ink` has the primitives and `styles` gives each ink its colours. `frame` draws a border with titles, `node_card` one
node, `cluster` a row of cards with their links and partitions, `log_boxes` the replicated log and `write_graph` the
write rate. `bars` draws the header and the row of keys, and `caption` the text and the client of the lab and the
lessons.
"""
