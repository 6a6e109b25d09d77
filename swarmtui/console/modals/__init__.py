"""Dialogs shown on top of the main screen. Esc always closes them without making changes.

`dialog` is the base class. `confirm` asks before a risky command, `partition` lets the user choose two groups, `text`
shows a page, `why` an explanation, and `election` a sequence diagram.
"""
