"""Draws what a lesson (`lesson_panel`) and a replay (`story_pane`) add to the console."""
