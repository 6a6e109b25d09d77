"""A client for a real Docker swarm, reached through a Docker context.

    client       requests, the read-only guard and the hand-over to the docker command
    transport    connections through `docker system dial-stdio`
    errors       what can go wrong
    redaction    hides environment values and join tokens
    fields       reads Engine JSON in which any field may be missing
    specs        converts that JSON to specs
    records      converts it to nodes, services and tasks
    quorum       the managers, and how many more may fail
    snapshot     the whole swarm at one moment
    poller       keeps a snapshot up to date
    differences  changed records and events between two snapshots
    logs         the output of services and tasks
    spec_fields  lists a spec's fields, to show what a change does
    changes      scale, restart, drain and other writes

Records are for display only. They lack fields that Docker has, so a write always starts from Docker's own JSON.
"""
