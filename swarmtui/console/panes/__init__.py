"""The console's widgets, one per file.

Each pane turns a view, a width and a height into lines of text spans. A span names its style (an "ink"), which `drawing.styles`
derives from the theme. Only changed lines are repainted.
"""
