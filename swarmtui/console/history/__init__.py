"""Rebuilds the console's snapshot for any earlier moment of a live cluster or a recording.

`timeline` restores a checkpoint and applies the observations after it. They come from the live connection, the nodes'
`journals` or a file (`recorder`). `travel` tracks the moment shown and `replay` advances it. Nothing here uses Textual.
"""
