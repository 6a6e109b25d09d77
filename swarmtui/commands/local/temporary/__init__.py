"""Temporary clusters, for lessons and for `swarmtui.start`.

    directory         creates a temporary cluster's directory, and deletes it with everything that ran in it
    isolation         changes a project so that it shares no name, volume or network with its other clusters
    manual_jobs       keeps its manual jobs for `run`, without starting them
    redis             gives its Redis processes a directory of their own
    ports             gives it published ports of its own, and updates the addresses that refer to the old ones
    sharing           lists what it would still share with other programs
    sharing_text      describes that list, as a refusal or a warning
    own_databases     works out the file that the refusal suggests
    databases         finds the databases for that list
    old_port_holders  finds the listeners for that list
    allowed_data      finds the databases that are exempt from that list, but still in use
    project           starts it like `up -d`, and describes a failure
    owner             keeps the cluster for as long as the caller of `swarmtui.start` needs it

`swarmtui.start` runs this package as a program (`__main__`).
"""
