"""What a command is made of: its definition, errors, output, and the interfaces it runs against."""
