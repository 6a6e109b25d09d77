"""Parses a `platform` such as `linux/arm64/v8`, and checks whether an image matches it."""

from collections.abc import Mapping
from typing import Any

_SYSTEMS = ("linux", "windows", "wasi")
_ARCHITECTURES = {"x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64", "i386": "386", "armhf": "arm"}


def parse_platform(platform: str) -> dict[str, str]:
    """Return a platform string as an OCI platform object, or {} if it names no architecture."""
    words = [word for word in platform.lower().split("/") if word]
    system = words.pop(0) if words and words[0] in _SYSTEMS else "linux"
    if not words:
        return {}
    variant = {"variant": words[1]} if len(words) > 1 else {}
    return {"os": system, "architecture": _ARCHITECTURES.get(words[0], words[0]), **variant}


def is_for_platform(image: Mapping[str, Any], platform: str) -> bool:
    """Whether the image has the platform's architecture. The engine checks the rest when it creates the container."""
    oci_platform = parse_platform(platform)
    return not oci_platform or image.get("Architecture") == oci_platform["architecture"]
