"""Terminal support: minimal repaints, hangup handling and screenshots."""
