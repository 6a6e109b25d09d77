"""Whether a change to a mounted file is an edit, or what a program has written."""

import pytest

from swarmtui.engine.edit_signs import Change, ChangedFile, judge_change

READ_ONLY = {"is_writable": False}
WRITTEN_BY_ANOTHER = {"is_writable": False, "has_writer": True}


def judge(*paths: str, **changes: bool) -> Change:
    facts = {
        "is_of_project": True,
        "is_database": False,
        "is_writable": True,
        "has_writer": False,
        "has_changed_since_ready": True,
    }
    return judge_change(ChangedFile(paths=paths, **facts | changes))


@pytest.mark.parametrize(
    ("path", "facts", "change"),
    [
        ("prices.txt", READ_ONLY, Change.EDIT),
        ("prices.txt", {**READ_ONLY, "has_changed_since_ready": False}, Change.EDIT),
        ("prices.txt", WRITTEN_BY_ANOTHER, Change.LIKELY_EDIT),
        ("nginx.conf", WRITTEN_BY_ANOTHER, Change.LIKELY_EDIT),
        ("/etc/nginx.conf", {**READ_ONLY, "is_of_project": False}, Change.LIKELY_EDIT),
        ("nginx.conf", {}, Change.LIKELY_EDIT),
        ("acme.json", {}, Change.LIKELY_EDIT),
        ("nginx.conf", {"has_changed_since_ready": False}, Change.DATA),
        ("app.sqlite", {"is_database": True}, Change.DATA),
        ("app.sqlite", {**READ_ONLY, "is_database": True}, Change.DATA),
        ("access.log", READ_ONLY, Change.LIKELY_EDIT),
        ("/docker-entrypoint-initdb.d/init.sql", READ_ONLY, Change.DATA),
        ("/etc/postgresql/postgresql.conf", READ_ONLY, Change.EDIT),
    ],
)
def test_who_can_write_to_the_file_decides(path, facts, change):
    assert judge(path, **facts) is change


@pytest.mark.parametrize(
    ("change", "names"),
    [
        (Change.LIKELY_EDIT, "log.conf log4j.properties out.csv catalog"),
        (Change.DATA, "app.log error_log config.log app.log.1 log.txt nohup.out"),
    ],
)
def test_a_writable_log_is_no_edit(change, names):
    assert {name: judge(f"/shop/config/{name}") for name in names.split()} == dict.fromkeys(names.split(), change)


def test_the_name_in_the_container_counts_too():
    assert judge("/shop/settings", "/var/log/app.log") is Change.DATA
