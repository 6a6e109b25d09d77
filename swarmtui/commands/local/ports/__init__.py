"""Chooses the numbers of a project's ports, and reports those that would lead to another cluster or program.

taken/              a port that another cluster or program holds
moved/              the new numbers of `up --free-ports` and of temporary clusters
edited/             a dependency's port that the user has changed in the file, because the old one is taken
start               what `up` or `run` is about to start
refusals            probes the ports before that
evidence/           whether what it finds refuses the start
problems            a refusal's cause and remedy
unserved_calls      the refusal of a process whose settings name a service that they would not reach
guarded             whether the holder of a port refuses this project's tasks by itself
zero_replicas       which services will have no replicas, so that their ports refuse nothing
declared            the ports of all services, at which other clusters may have to refuse the project's programs
earlier_declared    those of an earlier `up` that stay declared
shared_networks     finds the services that another checkout runs on the same named network
facts               what `up` must know before it starts anything: a refusal, or warnings
"""
