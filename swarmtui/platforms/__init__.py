"""What differs between operating systems. Imports nothing else of the project."""
