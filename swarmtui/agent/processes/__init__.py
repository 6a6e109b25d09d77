"""Runs tasks as processes.

executor     prepares a task, and starts and stops it through the launcher
probes       runs health checks
listeners    finds the ports on which a task's own processes listen
"""
