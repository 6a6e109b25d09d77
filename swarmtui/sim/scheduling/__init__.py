"""The real manager with simulated agents and an operator, and the checks of tasks, jobs and updates."""
