"""The host's view of one manager's records."""

from swarmtui.host.feed import ManagerView
from swarmtui.objects.records import Service
from swarmtui.objects.specs import ServiceSpec
from swarmtui.wire.node_calls import RecordsChanged


def service(name: str) -> Service:
    return Service(id=name, spec=ServiceSpec(name))


def test_a_change_in_several_parts_is_applied_only_when_complete() -> None:
    """A partial list would close the published ports of the services that had not arrived yet."""
    view = ManagerView()
    view.apply(RecordsChanged(5, True, (service("a"), service("b"))))
    view.apply(RecordsChanged(9, True, (service("a"),), more=True))
    assert (view.index, set(view.services)) == (5, {"a", "b"})
    view.apply(RecordsChanged(9, False, (service("b"), service("c"))))
    assert (view.index, set(view.services)) == (9, {"a", "b", "c"})
    view.apply(RecordsChanged(10, True, (service("a"),), more=True))  # the stream breaks, and a new one starts
    view.apply(RecordsChanged(11, True, (service("c"),)))
    assert (view.index, set(view.services)) == (11, {"c"})
