"""The pytest plugin, which gives tests the fixture `swarmtui_cluster`.

    entry           what pytest loads in every run: the settings, the marker and the fixture
    hooks           follows each test that uses the fixture, and fails it if a fault missed
    clusters        starts the cluster that the tests of one process share, and replaces it
    old_port_check  fails a test whose tasks use an old port
    reset           undoes what a test did to the cluster
    report          describes a failed test's faults and the services' output

A fault has *missed* if traffic that it should affect has escaped it, or if it affected nothing. A temporary cluster
publishes its services on free ports instead of the project's own. Those *old ports* may still lead to the *development
cluster*, the one that the user runs with `swarmtui up`, so a task that uses one could change real data.

All but `entry` are imported when a test first asks for the fixture.
"""
