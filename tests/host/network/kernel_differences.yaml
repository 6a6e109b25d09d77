# The cases of observer.py in which a client sees something else under swarmtui's faults than under the kernel's.
# Each has the exception that the client gets, or null for none. test_beside_kernel.py allows no other difference.
# The kernel accepts a connection to a forwarded port before swarmtui can find out who opened it.

"cut: connect":  # `connect` succeeds, and the first read waits
  kernel: TimeoutError
  swarmtui: null
"refuse: a new call":  # `connect` succeeds, and the connection is then reset at once
  kernel: ConnectionRefusedError
  swarmtui: ConnectionResetError
