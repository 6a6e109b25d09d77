"""The Raft lab: the production Raft core on a simulated network in which the user makes every move.

    rules       the safety rules, each with a subclass of the core that ignores it
    node        one core with its disk and state machine
    client      the requests made so far and their answers
    judge       runs the simulator's invariant checks and names each violation
    journal     turns what the nodes do into steps, as real managers report them
    cluster     the nodes and the messages in flight
    syntax      parses a move
    moves       performs a move
    script      the text format of scenes (`scenes/`) and saved runs
    stated_logs the logs and terms with which a script may begin
    challenges  goals, hints and grading
    clock       the timers and the messages' times; says which move is due
    base_run    a list of moves that can be played forwards and backwards
    run         such a run on the core
    timekeeping makes the moves that are due
    screen/     the Textual application

A student's own Raft can take the place of the core:

    kit              the classes that a student's file imports; the only public module here
    student/         tests that file, in a process of its own
    student_journal  turns what its nodes do into steps
    student_run      a run on that file

Only `cli` may import this package, so a real node cannot run without a rule.
"""
