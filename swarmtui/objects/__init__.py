"""The cluster's data model: frozen attrs classes, and the rules that managers, commands and the console share.

    records, specs, states, run_state           what the replicated store holds
    operations, encoding/                       changes to the store, and the encoding of all objects
    dispatch, events/, manifest                 agent messages, events, and a cluster's initial settings
    matching, updates, jobs, dependencies       when tasks are outdated, replaced, run or held back
    slots/, health, counting                    how a slot and a service are doing
    causes, older_wording                       why a task is in its state; the text of releases that lack a field
    programs                                    the commands, variables and images of a task, its steps and its hooks
    sealed_specs, open_fields                   what is encrypted on the disk, and what is not
    credentials/                                finding and hiding passwords and tokens
    comparing/                                  comparing and merging specs
    faults/, moved_ports/                       injected faults; ports with new numbers
    notations, quantities, templates            parsing names, durations, sizes and templates

The other modules each cover one feature. Class and field names are stored and sent, so they must not be renamed.
"""
