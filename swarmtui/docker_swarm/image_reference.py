"""Recognises the image names that Docker accepts: `[REGISTRY/]NAME[:TAG][@DIGEST]`."""

import re

NAME_LENGTH_MAX = 255

_LABEL = r"[A-Za-z0-9]++(?:-++[A-Za-z0-9]++)*+"
_REGISTRY = re.compile(rf"(?:{_LABEL}(?:\.{_LABEL})*+|\[[A-Fa-f0-9:]+\])(?::[0-9]+)?")
_PART = r"[a-z0-9]++(?:(?:__|[._]|-++)[a-z0-9]++)*+"
_IMAGE = re.compile(
    rf"(?P<name>{_PART}(?:/{_PART})*+)(?::\w[\w.-]{{0,127}})?"
    r"(?:@(?:sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128}))?",
    re.ASCII,
)
_IMAGE_ID = re.compile(r"[a-f0-9]{64}")


def is_image_reference(text: str) -> bool:
    first, slash, rest = text.partition("/")
    # Without a dot, a port or a capital, the first part is a user of Docker Hub.
    has_registry = slash and _REGISTRY.fullmatch(first) and re.search(r"[.:A-Z]", first)
    match = _IMAGE.fullmatch(rest if has_registry else text)
    return match is not None and len(match["name"]) <= NAME_LENGTH_MAX and not _IMAGE_ID.fullmatch(text)


def is_same_image(written: str, deployed: str) -> bool:
    """Whether Docker may have made `deployed` from `written`. It shortens the name, and adds a tag and a digest."""
    written_name, _, written_digest = written.partition("@")
    deployed_name, _, deployed_digest = deployed.partition("@")
    if written_digest:
        return written_digest == deployed_digest
    return _short_name(written_name) == _short_name(deployed_name)


def _short_name(name: str) -> str:
    return re.sub(r"^((index\.)?docker\.io/)?(library/)?", "", name).removesuffix(":latest")
