"""Ports that have new numbers, as after `up --free-ports`, and the addresses that follow them.

table         the new numbers, and what they change in a service's settings
address_text  the forms of an address in a variable or an argument
callers       the processes that have no address that could follow
"""
