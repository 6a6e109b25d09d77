"""`secret ls` and `config ls` on a Docker swarm."""

import base64

import pytest

from tests.commands.docker_swarm.shell import writes


def users(shell, kind):
    return {row["Name"]: (row["Services"], row["RollbackServices"]) for row in shell(f"{kind} ls --format json").json}


@pytest.mark.parametrize("kind", ["secret", "config"])
def test_each_value_is_listed_with_its_services_now_and_after_a_rollback(shell, fake_swarm, kind):
    for name in ("token", "token.v2", "unused"):
        fake_swarm.add_value(kind, name)
    fake_swarm.use_value("solo", kind, "token")
    for name in ("token", "token.v2"):
        fake_swarm.use_value("shop_web", kind, name)
    assert users(shell, kind) == {"token": ("solo", "shop_web"), "token.v2": ("shop_web", ""), "unused": ("", "")}
    assert not writes(fake_swarm)

    del getattr(fake_swarm, f"{kind}s")[fake_swarm.find(f"{kind}s", "token")["ID"]]
    fake_swarm.add_value(kind, "token")
    assert users(shell, kind)["token"] == ("", "")  # a spec refers to the ID


def test_no_value_or_credential_is_shown(shell, fake_swarm):
    fake_swarm.add_value("config", "site", team="shop", db_password="hunter2")
    said = shell("config ls").out + shell("config ls --format json").out
    assert "team=shop" in said
    for hidden in ("made-up-value", base64.b64encode(b"made-up-value").decode(), "hunter2"):
        assert hidden not in said


def test_a_secret_is_listed_with_its_driver(shell, fake_swarm):
    fake_swarm.add_value("secret", "token")["Spec"]["Driver"] = {"Name": "vault"}
    assert shell("secret ls --format {{.Driver}}").out == "vault\n"
