"""What psutil can raise for a process that has exited, is hidden, or cannot be read."""

import psutil

# psutil documents only its own errors. On macOS, a refused system call can also surface as OSError, RuntimeError or, in
# psutil 7.2.2, SystemError. On Linux, unexpected text in /proc raises ValueError or LookupError.
UNREADABLE = (psutil.Error, OSError, SystemError, RuntimeError, ValueError, LookupError)
