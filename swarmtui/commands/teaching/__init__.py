"""Finds lessons and plays them on a temporary cluster."""
