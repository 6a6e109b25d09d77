"""What commands do on this machine without a node: start and stop the host, run child programs, inspect ports.

Commands reach most of this through `machine.ThisMachine`, which tests replace with a fake.
"""
