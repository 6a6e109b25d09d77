"""The commands themselves: one module for each command or group of commands."""
