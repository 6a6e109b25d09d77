"""Runs a student's Raft, which is written against `lab.kit`, and finds the run in which it fails.

These run the student's code, and are used only in a process of its own:

    failures     the ways in which code can fail
    supervision  calls the code, with limits, and keeps what it prints
    program      loads the student's file
    validation   checks the types of messages and of a node's state
    moves        the moves of the search, and messages in flight
    properties   the five properties of the paper's Figure 3
    clients      the clients, and the checks of their answers
    value_text   shows a variable of the student's
    signs        notices that a run is close to a failure
    cluster      the nodes and the messages in flight
    calm         lets time pass on a good network, and checks for progress
    runs         a run, and how it is played again
    stages       elections, replication, crashes, clients and snapshots
    exchanges    makes something happen, with as many moves as the code needs
    steering     turns a sign into a violation
    player       plays one random run
    service_player  plays one with clients and snapshots
    repetition   checks that a run repeats, and that nodes share no state
    search       plays runs until one fails
    shrinking    shortens that run
    recording    records each step of a run
    departures   compares a step with the rules of Figure 2
    scripted     plays the moves of a script
    examination  goes through the stages, and gives the verdict
    worker       the process's main program

These are also used by the command:

    records      what the process reports
    sentences    describes messages and steps
    process      starts the process and talks to it
    batch        tests files, each in its own process
    skeleton     the file that `lab new` writes
    suspects     chooses the steps at which a run goes wrong
    report       the text and the JSON of a verdict

A verdict depends only on `properties`, `clients`, `calm` and errors of the code itself. `signs` only guides the
search, and together with `departures` says where a run that has failed first goes wrong.
"""
