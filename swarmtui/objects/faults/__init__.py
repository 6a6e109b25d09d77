"""Describes the faults that the host can inject: their kinds, slow motion, and their effect on traffic."""
