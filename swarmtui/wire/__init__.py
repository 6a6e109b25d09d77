"""The network protocol between nodes, and between clients and nodes.

    certificates    identities and mutual TLS 1.3 contexts; authority issues a certificate for each of the roles
    stream          socket I/O, over tls or the local admin_socket
    channels        a connection's six channels, with their priorities, limits and permitted roles
    frames          framing: length, format, channel and body
    codec           encodes a message as a msgpack head and an optional raw payload
    admission       checks messages against the peer's certificate; rights restricts tasks and observers
    connection      one stream, with bounded send queues (queues, outgoing) and a receive loop (incoming)
    listener, dial  accept and open connections; connection_slots and throttle limit the clients
    faults          injected link faults: cuts, delay and loss
    rpc, responder  the client and server sides of calls; messages has the envelopes, and answers splits long ones
    calls           who may make which call; the types are in node_calls, key_calls, task_calls and host_calls
    rules           machine-readable reasons for refusals

Guarantees:
- A message arrives complete, once and in sequence within its channel, or the connection closes.
- Every queue, frame, response and wait has a named limit. Input that exceeds one closes only its own connection.
- A wrong clock never makes a node unreachable, and clients cannot crowd out a node, the host or an admin.
- A sender is identified by its certificate, never by the message.

This package does not interpret messages, keep state beyond a connection, or retry. Callers must handle lost messages.
"""
