"""Words why a committed write changed nothing, for explanations and replays."""

from swarmtui.objects.no_effect import NoEffect, NoEffectCause

CAUSE_TEXTS: dict[str, str] = {
    NoEffectCause.DUPLICATE: "it was a duplicate, which its client had sent again for lack of an answer",
    NoEffectCause.OUTDATED: "it was out of date, as its tasks had moved on",
    NoEffectCause.NO_WRITE: "it had only conditions, and they held",
    NoEffectCause.REJECTED: "a rule of the store rejected it",
}


def why_nothing_changed(reason: NoEffect | None, *, has_condition: bool) -> str:
    """Return a clause that gives the reason. Without one, as in an older recording, it names what is possible."""
    if reason is not None and reason.cause == NoEffectCause.CONDITION:
        found = f"was {reason.value}, at version {reason.version}" if reason.version else "did not exist"
        return f"its condition did not hold, as {reason.key} {found}"
    if reason is not None and reason.cause in CAUSE_TEXTS:
        return CAUSE_TEXTS[reason.cause]
    if has_condition:
        return "it was a duplicate, or its condition did not hold"
    return "it was a duplicate, or it was rejected"
