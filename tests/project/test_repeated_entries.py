"""A merge drops a later step, hook, GPU request or watch rule that equals an earlier one."""

import pytest

from swarmtui.project.cluster_file import ClusterFile
from swarmtui.project.compose.watch import watch_rules
from tests.objects.project_files import project


def web(keys: str) -> str:
    return f"services: {{web: {{image: box, {keys}}}}}"


def commands(file: ClusterFile, key: str) -> list[str]:
    return [" ".join(hook.command) for hook in getattr(file.services["web"].task_template.container_spec, key)]


@pytest.mark.parametrize("key", ["pre_start", "post_start", "pre_stop"])
@pytest.mark.parametrize(
    ("earlier", "later", "expected"),
    [("a b", "c a", "a b c"), ("a a", "a", "a a"), ("a", "a a", "a"), ("a", "b b", "a b b")],
)
def test_the_earlier_entry_keeps_its_place_and_repeats_within_a_file_stay(
    key: str, earlier: str, later: str, expected: str
) -> None:
    texts = (web(f"{key}: {[{'command': word} for word in words.split()]}") for words in (earlier, later))
    assert commands(project(*texts), key) == expected.split()


def test_an_entry_with_other_settings_or_another_notation_stays() -> None:
    earlier = web("pre_start: [{command: seed, user: me}]")
    later = web("pre_start: [{user: me, command: seed}, {command: seed}, {command: [seed], user: me}]")
    assert commands(project(earlier, later), "pre_start") == ["seed"] * 3


def test_all_gpus_are_requested_once() -> None:
    spec = project(web("gpus: all"), web("gpus: all")).services["web"].task_template.container_spec
    assert len(spec.engine_options["HostConfig.DeviceRequests"]) == 1


def test_watch_rules_for_other_directories_are_not_equal() -> None:
    rules = "develop: {watch: [{path: src, action: rebuild}]}"
    extending = web(f"extends: {{file: lib/base.yaml, service: web}}, {rules}")
    file = project(extending, web(rules), files={"lib/base.yaml": web(rules)})
    assert [rule.path for rule in watch_rules(file.tables)["web"]] == ["lib/src", "src"]
