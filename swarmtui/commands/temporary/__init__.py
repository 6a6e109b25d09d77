"""Temporary clusters, for lessons and for `swarmtui.start`.

    directory   creates a temporary cluster's directory, and deletes it with everything that ran in it
    isolation   changes a project so that it shares no name, volume or network with its other clusters
    databases   protects the databases in the working directory of its processes
    ports       gives it published ports of its own
    addresses   updates the addresses that refer to the old ports
    old_ports   finds what listens on the ports that it replaced
    project     starts it like `up -d`, and describes a failure
    owner       keeps the cluster for as long as the caller of `swarmtui.start` needs it

`swarmtui.start` runs this package as a program (`__main__`).
"""
