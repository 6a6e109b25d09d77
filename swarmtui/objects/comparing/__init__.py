"""Compares two specs of a service: to find conflicts, to merge them, or to name a release."""
