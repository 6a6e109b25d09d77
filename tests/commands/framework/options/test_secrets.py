"""Docker's `--secret` and `--config` options."""

import pytest

from swarmtui.commands.framework.command import Arguments
from swarmtui.commands.framework.errors import CommandFailed, WrongUsage
from swarmtui.commands.framework.options.secrets import UPDATE_FILES, parse_reference, with_secret_options
from swarmtui.objects.specs import ContainerSpec, FileReference


@pytest.mark.parametrize(("text", "said"), [("target=x", "source"), ("src=a,mod=1", "mode"), ("src=a,uid=me", "uid")])
def test_an_invalid_secret_reference_is_refused(text: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        parse_reference(text)


def test_a_secret_can_replace_another_at_the_same_target() -> None:
    before = ContainerSpec(secrets=(FileReference("old", "password", "x1"),))
    add = {"secret_add": (parse_reference("source=new,target=password,uid=7,mode=0400"),)}
    after = with_secret_options(before, Arguments.of(UPDATE_FILES, **add, secret_rm=("old",)))
    assert after.secrets == (FileReference("new", "password", uid=7, mode=0o400),)
    with pytest.raises(WrongUsage, match="the same target"):
        with_secret_options(before, Arguments.of(UPDATE_FILES, **add))
    with pytest.raises(CommandFailed, match="no config 'old'"):
        with_secret_options(before, Arguments.of(UPDATE_FILES, config_rm=("old",)))
