"""The cluster configuration and its encoding as a log entry (section 6).

A configuration takes effect as soon as it is appended. If `outgoing` is not empty it is joint: elections and commits
need a majority of `voters` *and* of `outgoing`. An outgoing voter that is not in `voters` becomes a learner or is
removed when the joint configuration ends. Learners receive the log but never count towards a majority. `changes`
computes the next configuration.
"""

import attrs
import cattrs
import msgspec

CONFIGURATION_FORMAT = 1
MEMBERS_MAX = 31
REMOVED_MAX = 100_000  # removed ids are kept permanently; at 26 bytes each, this many fit in one entry


class InvalidConfiguration(Exception):
    """The configuration is inconsistent or cannot be decoded."""


@attrs.frozen(order=True)
class Member:
    """A cluster member. `id` is permanent; `name` and `address` may change."""

    id: str
    name: str
    address: str


@attrs.frozen(order=True)
class Promotion:
    """A learner's pending promotion to voter.

    `instead_of` is the voter it replaces, or "". That voter becomes a learner if `demotes` is set, and is removed
    otherwise.
    """

    id: str
    instead_of: str = ""
    demotes: bool = False


def _sorted_members(members: tuple[Member, ...]) -> tuple[Member, ...]:
    return tuple(sorted(members))


def _sorted_by_name(members: tuple[Member, ...]) -> list[Member]:
    """Sort members for display: n2 before n10."""
    return sorted(members, key=lambda member: (len(member.name), member.name))


@attrs.frozen
class Configuration:
    """The members of a cluster by role, sorted by id.

    `removed` lists the permanently removed ids. The leader carries out `promotions` as learners catch up.
    """

    voters: tuple[Member, ...] = attrs.field(converter=_sorted_members)
    outgoing: tuple[Member, ...] = attrs.field(default=(), converter=_sorted_members)
    learners: tuple[Member, ...] = attrs.field(default=(), converter=_sorted_members)
    removed: tuple[str, ...] = ()
    promotions: tuple[Promotion, ...] = ()

    def __attrs_post_init__(self) -> None:
        for field, members in (("voters", self.voters), ("outgoing", self.outgoing), ("learners", self.learners)):
            ids = [member.id for member in members]
            if len(set(ids)) != len(ids):
                raise InvalidConfiguration(f"{field} lists an id twice: {ids}")
        if not self.voters:
            raise InvalidConfiguration("a configuration needs at least one voter")
        staying = {member.id for member in self.voters}
        learners = {learner.id for learner in self.learners}
        if staying & learners:
            raise InvalidConfiguration("a learner cannot be a voter as well")
        if gone := (staying | learners) & set(self.removed):
            raise InvalidConfiguration(f"{' '.join(sorted(gone))} was removed and cannot come back")
        pending = [promotion.id for promotion in self.promotions]
        if not learners.issuperset(pending) or len(set(pending)) != len(pending):
            raise InvalidConfiguration(f"invalid promotions: expected distinct learners, got {' '.join(pending)}")
        if len(self.members) > MEMBERS_MAX:
            raise InvalidConfiguration(f"{len(self.members)} members, at most {MEMBERS_MAX}")

    @property
    def departed_ids(self) -> frozenset[str]:
        """The removed ids, except outgoing voters, which still vote in a joint configuration."""
        return frozenset(self.removed) - {member.id for member in self.members}

    @property
    def voter_ids(self) -> tuple[str, ...]:
        """The sorted ids of all voters, including both halves of a joint configuration."""
        return tuple(sorted({member.id for member in (*self.voters, *self.outgoing)}))

    @property
    def is_joint(self) -> bool:
        return bool(self.outgoing)

    @property
    def members(self) -> tuple[Member, ...]:
        """All members that receive the log, sorted by id."""
        by_id = {member.id: member for member in (*self.outgoing, *self.voters, *self.learners)}
        return tuple(by_id[id] for id in sorted(by_id))

    def member(self, id: str) -> Member | None:
        return next((member for member in self.members if member.id == id), None)

    def __str__(self) -> str:
        text = "voters " + " ".join(member.name for member in _sorted_by_name(self.voters))
        if self.outgoing:
            text += " outgoing " + " ".join(member.name for member in _sorted_by_name(self.outgoing))
        if self.learners:
            pending = {promotion.id: promotion for promotion in self.promotions}
            learners = _sorted_by_name(self.learners)
            text += " learners " + " ".join(
                member.name + self._promotion_text(pending.get(member.id)) for member in learners
            )
        return text

    def _promotion_text(self, promotion: Promotion | None) -> str:
        """Return the suffix that marks a pending promotion: `n4+`, or `n4+(for n3)` for a replacement."""
        if promotion is None:
            return ""
        leaving = self.member(promotion.instead_of)
        return f"+(for {leaving.name})" if leaving else "+"


_converter = cattrs.Converter()


def encode_configuration(configuration: Configuration) -> bytes:
    return msgspec.msgpack.encode([CONFIGURATION_FORMAT, _converter.unstructure(configuration)])


def decode_configuration(data: bytes) -> Configuration:
    """Decode the data of a configuration entry. Raises InvalidConfiguration."""
    try:
        version, body = msgspec.msgpack.decode(data)
        if version == CONFIGURATION_FORMAT:
            return _converter.structure(body, Configuration)
    except InvalidConfiguration:
        raise
    except Exception as error:
        raise InvalidConfiguration(f"not a configuration: {error!r}") from None
    raise InvalidConfiguration(f"configuration format {version}, this version reads {CONFIGURATION_FORMAT}")
