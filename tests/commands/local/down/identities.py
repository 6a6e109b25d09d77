"""Every way in which a project can differ from the one that its cluster runs."""

import itertools
from pathlib import Path

from swarmtui.commands.workspace.selection.identity import ProjectIdentity
from swarmtui.project.stated_name import NameSource, StatedName

BOTH = (False, True)


def identities() -> list[ProjectIdentity]:
    differences = itertools.product(
        (None, StatedName("test", NameSource.OPTION)), (None, Path("/shop/mail/compose.yaml")), BOTH
    )
    return [
        ProjectIdentity(
            cluster="shop", base=Path("/shop"), other_name=name, included_file=file, has_other_files=has_files
        )
        for name, file, has_files in differences
    ]
