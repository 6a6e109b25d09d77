"""The terminal below the console: minimal repaints, hangups and screenshots."""
