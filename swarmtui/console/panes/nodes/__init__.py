"""Draws the nodes: as cards, as a table or on one line.

node_strip                 the widget, which chooses one of those forms; start here
card_layout, broken_nodes  which nodes get a card, and how many rows
node_cards                 what a node's card says, with its `node_tasks` and its value (`node_chips`)
strip_cards                puts the cards side by side; `console.drawing.node_card` draws each
node_table, strip_line     the other two forms
task_notes                 the rows above the nodes
node_selection             what is selected, among what `drawn_strip` says is on the screen
"""
