"""Draws Raft steps: each manager's log, the messages, and why a message was accepted or refused.

The live cluster, recordings, lessons and the lab all show this screen. Each makes a `RaftPicture`.

    picture    what is drawn; start here
    layout     arranges the parts for the size of the window, as `block`s
    logs       a row for each manager, with its log
    messages   the sequence diagram; `picture_rows` chooses its rows, which `console.step_rows` makes
    details    the fields of the selected message, and the step's sentence
    summary    the sentence about the user's last action, while no step is selected
    cards      the managers' cards and their `variables`, in a large window
    signs      explains the symbols, for the pages of help
    of_view    makes the picture of a cluster, from the console's view
"""
