"""The cluster's data model: frozen attrs classes, and the rules that managers, commands and the console share.

    records, specs, states, run_state           what the replicated store holds
    operations, transactions, one_put, codec    changes to the store, and the encoding of all objects
    fast_converter                              makes that encoding faster
    dispatch, events/, manifest                 agent messages, events, and a cluster's initial settings
    matching, updates, jobs, dependencies       when tasks are outdated, replaced, run or held back
    slots/, health, counting                    how a slot and a service are doing
    causes, older_wording                       why a task is in its state; the text of releases that lack a field
    programs                                    the commands, variables and images of a task, its steps and its hooks
    spec_changes, spec_merging                  comparing and merging specs
    notations, quantities, templates            parsing names, durations, sizes and templates

The other modules each cover one feature. Class and field names are stored and sent, so they must not be renamed.
"""
