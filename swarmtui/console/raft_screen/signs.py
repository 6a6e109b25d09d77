"""Explains the symbols of the Raft screen, for the pages of help."""

SIGNS = (
    ("[2]", "An entry of term 2 that its node knows to be committed"),
    ("(2)", "An entry of term 2 that its node does not know to be committed"),
    ("!2!", "It will be overwritten: another entry is committed at its index"),
    ("…", "Entries that are left out; yours stay, with their values"),
    ("*", "What follows it has just changed"),
    ("match", "How much of its log the leader knows this node to have"),
    ("3/t2", "The entry at index 3, from term 2"),
    ("╌╌▷", "A message in flight; ──▶ has arrived, and ┄┄✗ was dropped"),
    ("▸", "The selected node, and the row of the step that is shown"),
)
