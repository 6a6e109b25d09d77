"""The simulated nodes, the event queue that drives them, and the invariants that hold across them."""
