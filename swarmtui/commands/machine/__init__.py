"""Acts directly on this machine: starts and stops the host process, runs child programs and inspects ports.

Commands reach most of this through `machine.ThisMachine`, which tests replace with a fake.
"""
