"""The Raft lab: the production Raft core on a simulated network in which the user makes every move.

    rules       the safety rules, each with a subclass of the core that ignores it
    node        one core with its disk and state machine
    client      the requests made so far and their answers
    judge       runs the simulator's invariant checks and names each violation
    journal     turns what the nodes do into steps, as real managers report them
    cluster     the nodes and the messages in flight
    moves       parses and performs moves
    script      the text format of scenes (`scenes/`) and saved runs
    challenges  goals, hints and grading
    run         a list of moves that can be played forwards and backwards
    screen/     the Textual application

Only `cli` may import this package, so a real node cannot run without a rule.
"""
