"""Random load and faults, and faults that rare states trigger."""
