"""Dialogs shown on top of the main screen. Esc always closes them without making changes."""
