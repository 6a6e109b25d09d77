"""Writes the rows of "What happened", which the code calls banners. Start with `incident_tracker`."""
