"""The pytest plugin, which gives tests the fixture `swarmtui_cluster`.

    entry      what pytest loads in every run: the settings, the marker and the fixture
    hooks      follows each test that uses the fixture, and fails it if a fault missed
    clusters   starts the cluster that the tests of one process share, and replaces it
    old_ports  fails a test whose tasks use a port that was replaced
    reset      undoes what a test did to the cluster
    report     describes a failed test's faults and the services' output

All but `entry` are imported when a test first asks for the fixture.
"""
