"""Keys mean the same in any case, while the user's own names keep theirs."""

import re

import pytest

from swarmtui.project.file_text import FileText
from swarmtui.project.stated_name import read_stated_name
from tests.objects.project_files import project, refusal

FILES = {"lib.toml": '[services.lib]\ncommand = "x"\n'}
TOML = """<include> = ["lib.toml"]
[<cluster>]
<name> = "store"
[<volumes>.Data]
<external> = true
[<services>.Web]
<command> = "serve --port $PORT"
<ports> = ["8080:auto"]
<environment> = {MixedCase = "1"}
<healthcheck> = {<test> = "probe $PORT"}
[<services>.copy]
<extends> = {<service> = "lib"}
[<services>.debug]
<command> = "x"
<profiles> = ["debug"]
[<services>.db]
<runtime> = "container"
<image> = "db"
<volumes> = [{<source> = "Data", <target> = "/data"}]
<deploy> = {<labels> = {Tier = "back"}}
"""
KEY = re.compile(r"<(\w+)>")


def spelled(*capitalised: str) -> str:
    return KEY.sub(lambda key: key[1].title() if key[1] in capitalised else key[1], TOML)


@pytest.mark.parametrize("key", sorted(set(KEY.findall(TOML))))
def test_a_capitalised_key_is_read_like_the_lowercase_one(key: str) -> None:
    plain, other = (project(text, names=("cluster.toml",), files=FILES) for text in (spelled(), spelled(key)))
    assert other == plain
    assert read_stated_name([FileText("cluster.toml", spelled(key))], {}, "").name == "store"


def test_names_and_variables_keep_their_case() -> None:
    file = project(spelled(*KEY.findall(TOML)), names=("cluster.toml",), files=FILES)
    assert "MixedCase=1" in file.services["Web"].task_template.container_spec.env
    assert file.services["db"].labels["Tier"] == "back"
    assert file.protected_volumes == {"Data"}


def test_a_compose_service_with_capitalised_profiles_stays_inactive() -> None:
    assert list(project("services: {a: {command: x, Profiles: [debug]}, b: {command: x}}").services) == ["b"]


@pytest.mark.parametrize("keys", ["command: x, Command: y", "Command: x, command: y", "Command: x, COMMAND: y"])
def test_a_key_in_two_spellings_is_refused(keys: str) -> None:
    assert "defined twice" in refusal(f"services: {{a: {{{keys}}}}}")
