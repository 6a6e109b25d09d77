"""Docker's syntax for `--publish`."""

import re

import pytest

from swarmtui.commands.framework.errors import WrongUsage
from swarmtui.interpreter.grammar import UsageProblem
from swarmtui.objects.records import Service
from swarmtui.objects.specs import PortConfig

USAGE_ERRORS = (UsageProblem, WrongUsage)  # the latter for a port that a container could have


@pytest.mark.parametrize(
    ("words", "port"),
    [
        ("published=8080,target=80", PortConfig(8080, 80)),
        ("target=80,published=8080,protocol=tcp,mode=ingress", PortConfig(8080, 80)),
        ("published=8080", PortConfig(8080, 0)),
    ],
)
async def test_publish_accepts_dockers_long_form(run_command, cluster, words, port):
    await run_command(f"service create -d --name web -p {words} -- sleep 100")
    service = cluster.store.by_name(Service, "web")
    assert service is not None
    assert service.spec.endpoint_spec.ports == (port,)


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ("target=80", "invalid port 'target=80': expected \"published=8080,target=80\""),
        ("published=8080,tarket=80", ': expected "published=8080'),
        ("published=8080,target=80,mode=host", "mode=ingress"),
        ("published=8080,target=80,protocol=udp", "only tcp can be published"),
        ("published=99999,target=80", "invalid port"),
    ],
)
async def test_an_invalid_long_form_port_is_refused(run_command, words, sentence):
    with pytest.raises(USAGE_ERRORS, match=re.escape(sentence)):
        await run_command(f"service create --name web -p {words} -- sleep 100")


@pytest.mark.parametrize("text", ["0:auto", "0:80", "127.0.0.1::80", "127.0.0.1:0:auto", "target=80,published=0"])
async def test_publish_requires_a_published_port_number(run_command, text: str) -> None:
    with pytest.raises(USAGE_ERRORS, match="a free port is chosen only for a project's file; give a port"):
        await run_command(f"service create -p {text} -- sleep 1")
