"""Tasks, and network faults between them."""

from swarmtui.objects.faults.traffic import Conditions, Delay, End, EndKind, TaskPlace

WEB1, WEB2 = TaskPlace("n1", "web", "1"), TaskPlace("n2", "web", "2")
DB, WORKER = TaskPlace("n1", "db", "1"), TaskPlace("n2", "worker", "1")
CUT, SLOW = Conditions(is_cut=True), Delay(100.0)


def sides(*written: str) -> tuple[tuple[End, ...], ...]:
    return tuple(tuple(End(EndKind.SERVICE, *word.split(".")) for word in side.split()) for side in written)
