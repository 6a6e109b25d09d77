"""The cluster's data model: frozen attrs classes, and the rules that several packages share.

    records, specs, states      what the replicated store holds
    operations, transactions    changes to the store
    dispatch, events, manifest  agent messages, events, and a cluster's initial settings
    codec                       encoding for the network, the log and files
    matching, dependencies, health, jobs, updates, crashing
                                rules that managers, commands and the console must agree on
    spec_changes, spec_merging  comparing and merging specs

Class and field names are stored and sent, so they must not be renamed. Project files are parsed in `swarmtui.project`.
"""
