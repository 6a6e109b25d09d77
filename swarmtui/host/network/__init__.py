"""Applies network faults to tasks. `objects.faults.traffic` defines which traffic a fault affects.

   task --> published port or bridge --> proxy (finds the caller and the reachable tasks) --> relay --> other task

Without a network fault the proxy looks up no caller, and the relay only copies bytes.

   task_network   follows the fault table and the tasks; start here
   proxy, relay   the forwarded connections; holding and delaying the bytes of one
   copier         copies the bytes of those that no fault affects
   arrivals       the new connections that the proxy has not routed yet
   tally          what each fault has done to how many of them
   guard          refuses the tasks of the project's temporary clusters
   callers        which task opened a connection
   task_index     the tasks at one moment, and which of them a process belongs to
   containers     the tasks' containers and their addresses
   coverage       which faults cannot be applied, and which traffic a fault misses
   references     which services a service's settings name
   bypasses       the search for direct connections
   between_containers/  cuts and delays between containers, whose traffic passes no proxy
"""
