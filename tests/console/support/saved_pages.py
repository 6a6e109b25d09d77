"""Reads a saved page, whose content a search of the file would miss because it is packed."""

import base64
import gzip
import json
import re
from pathlib import Path
from typing import NamedTuple


class PageStep(NamedTuple):
    frame: str
    words: str


def unpacked(path: Path) -> dict[str, list[PageStep]]:
    """Return the steps of each ending."""
    [packed] = re.findall('id="steps">(.*?)</script>', path.read_text())
    rows, page = json.loads(gzip.decompress(base64.b64decode(packed)))
    texts = ["".join(run[0] for run in row) for row in rows]
    return {
        ending: [PageStep("\n".join(texts[row] for row in numbers), "\n".join(words)) for numbers, words, _ in steps]
        for ending, steps in page["endings"].items()
    }
