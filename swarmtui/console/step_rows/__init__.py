"""Turns steps into the rows of a sequence diagram. A message has its row where it arrives or is lost.

row          what a row has; start here
of_step      the rows of one step, with `of_message` for its messages
merging      lets equal rows share one, as the messages of a broadcast do
routine      finds the rows about entries that the user has not asked for
kept         keeps the other rows from frame to frame, and folds the routine ones between them
"""
