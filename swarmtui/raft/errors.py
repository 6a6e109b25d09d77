"""Invariant checks that stop the node. They avoid `assert`, which `python -O` removes."""


class InvariantViolation(Exception):
    """A Raft invariant is violated. The node must stop so that the damage does not spread."""

    def __init__(self, rule: str, **operands: object) -> None:
        self.rule = rule
        self.operands = operands
        super().__init__(f"{rule}: " + " ".join(f"{name}={value}" for name, value in operands.items()))


def require(holds: bool, rule: str, **operands: object) -> None:
    """Raise InvariantViolation unless `holds`."""
    if not holds:
        raise InvariantViolation(rule, **operands)
