"""A client for a real Docker swarm, reached through Docker contexts.

    client       reads, writes, the read-only guard and the hand-over to the docker command
    failover     chooses one of the contexts, and moves to the one that `manager_search` finds when it fails
    split_check  asks the contexts' managers whether they follow the same leader
    engine       the requests to one context; `engine_info` reads its `docker info`
    transport    connections through `docker system dial-stdio`, which `stdio_process` runs
    ssh/         one login for all the connections of an ssh context
    relay        lets a docker command use those connections, through a `private_socket`
    api_server   serves HTTP as an engine does, with the requests and responses of `api_messages`
    errors       what can go wrong
    redaction    hides credentials, environment values and join tokens
    fields       reads Engine JSON in which any field may be missing
    specs        converts that JSON to specs (`other_fields`: what they have no place for)
    records      converts it to nodes, services and tasks
    end_causes   adds why a task's container has ended, which `container_ends` asks its node
    usage        measures the tasks through their nodes' contexts; a `usage_gap` says why some have no figures
    volumes      asks the nodes' contexts which volumes they have
    addresses    adds the networks in which a new task waits for an address
    rollback_needs  what a previous spec uses, and may have been removed
    quorum       the managers, and whether a majority is reachable
    snapshot     the whole swarm at one moment
    poller       keeps a snapshot up to date
    differences  changed records and events between two snapshots
    logs         the output of services and tasks; `log_positions` finds the lines that Docker repeats
    spec_fields  lists, names and formats a spec's fields
    spec_diff    the fields in which two specs differ
    validation   why Docker would refuse a spec; `image_reference` has the rule for image names
    stored_spec  a posted spec as Docker will store it
    replacement  which tasks an update replaces
    changes      scale, restart, drain and other writes

Records are for display only. They lack fields that Docker has, so a write always starts from Docker's own JSON.
"""
