"""The code that differs between Linux and macOS. It imports nothing else from the project.

   processes      the process table (`process_table`), read from /proc (`procfs`) or with psutil (`portable`)
   psutil_errors  what psutil raises for a process that it cannot read
   parenthood     adopting orphans, and noticing that a parent or a child has exited
   task_labels    which task a process belongs to
   files          durable writes, and the path of an open file
   birth_time     when a directory was created
   file_events    the cost of watching directories
   ports          whether a TCP port is in use
   free_ports     choosing a free port
   ip_addresses   the IPv4 address of an IPv6 socket
   listeners      which process listens on a port
   connections    which process has a TCP connection, read with `sock_diag` or with psutil
   containers     which container a process runs in
   selinux        letting containers read a file
   keepalive      detecting a connection whose packets are dropped
   silence        ignoring the packets of a connection
   send_queue     whether a connection's data has been delivered
   linux_calls    system calls for the optimizations that only Linux has

The launcher imports `processes`, `parenthood` and `task_labels`, so on Linux they must need only the standard library.
"""

import sys

IS_LINUX: bool = sys.platform == "linux"  # turns on the fork server, the warm process and the admin socket
IS_MACOS: bool = sys.platform == "darwin"
IS_WINDOWS: bool = sys.platform == "win32"
USE_WSL = "Windows is not supported; install and run swarmtui inside WSL 2"
