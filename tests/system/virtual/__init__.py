"""A virtual cluster: the real host, nodes, agents, client and commands in one `trio.run`, in virtual time.

    @simulated
    async def test_a_service_outlives_its_leader(world):
        world.write("compose.yaml", "services: {web: {command: sleep infinity, restart: always}}")
        await world.must("up -d --managers 3")
        await world.must("kill leader")
        await world.until(lambda: world.running("web"), 5, "a task")

The same scenario and seed give the same events at the same times. A change to the product changes what a seed does, so
a test must force its situation.

    world       `simulate` and `World`; start here
    processes   simulated processes, which can be paused and killed
    machine     the processes of the host and the nodes
    commands    the processes of commands
    tasks       the launcher and the programs of tasks
    network     connections in memory, without TLS; the nodes apply link faults themselves, as always
    disk        disk jobs that take virtual time; the files are real, and are never synced
    patches     everything that is patched: clocks, chance, threads, scans of the machine and trio's scheduler
    faults/     checks progress under generated faults; `python -m tests.system.virtual` runs it
    scenarios/  commands and their effects, as text; see `test_scenarios`

Every simulation fails if a task starts while its service is held. Containers, connections to published ports, task
output, the console, `pace`, disk faults and full send buffers are not simulated.
"""
