"""How a student's variables are shown."""

from dataclasses import dataclass

from swarmtui.lab.student.value_text import value_text


class Peer:
    def __init__(self):
        self.next = 3


@dataclass
class Vote:
    term: int


def test_a_plain_object_shows_its_attributes_and_no_address():
    assert value_text({"n2": Peer()}) == "{'n2': Peer(next=3)}"
    assert value_text([Vote(2), object()]) == "[Vote(term=2), object(…)]"


def test_an_object_that_contains_itself_ends():
    peer = Peer()
    peer.next = peer
    assert value_text(peer) == "Peer(next=Peer(next=Peer(next=Peer(…))))"
