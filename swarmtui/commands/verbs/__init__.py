"""The commands, with one module per command or group. Each module's `COMMANDS` is loaded by `commands.registry`."""
