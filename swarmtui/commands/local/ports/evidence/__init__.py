"""Turns each taken port that `refusals` has found into a cause and a remedy, unless it is harmless. It does no I/O.

A caller is a program that may connect to a port.
Ports move when the project gets other numbers, with `--free-ports` or in a temporary cluster.
A checkout is a copy of the same repository, such as a second Git worktree.

record       one piece of evidence, and which pieces are reported
taken_ports  another cluster or program holds a port that a service or its callers need
checkouts    another checkout holds a port that a program may have in its code
settings     a variable or an argument has a port of another checkout
remedies     the advice that several of them give
"""
