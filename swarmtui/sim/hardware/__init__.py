"""The simulated network, disks, files and clocks."""
