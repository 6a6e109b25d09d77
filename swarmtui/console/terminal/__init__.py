"""Low-level terminal code: minimal repaints, hangups, the clipboard, screenshots and Textual's private API."""
