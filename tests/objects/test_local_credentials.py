"""What is hidden in the quoted output and the recorded specs of a local cluster, and what stays readable."""

import pytest

from swarmtui.objects.credentials.local import credentials_of, hide_in_line, without_credentials
from swarmtui.objects.records import Task
from swarmtui.objects.specs import ContainerSpec, HealthConfig, Mount, TaskSpec
from swarmtui.objects.states import MountType


@pytest.mark.parametrize(
    ("variables", "line", "shown"),
    [
        ({}, "cannot reach postgres://ann:hunter22@db/shop", "cannot reach postgres://ann:***@db/shop"),
        ({"URL": "redis://:hunter22@cache"}, "wrong password hunter22", "wrong password ***"),
        ({"API_KEY": "a b/c+d"}, "GET /?k=a%20b%2Fc%2Bd", "GET /?k=***"),
        ({"DB_PASSWORD": "shop"}, "shop is no workshop", "*** is no workshop"),
        ({"DB_PASSWORD": "postgres", "DB_USER": "postgres"}, "no role postgres", "no role postgres"),
        ({"DB_PASSWORD": "worker"}, "worker exited", "worker exited"),
        ({"DB_PASSWORD_1": "1234", "DB_PASSWORD2": "hunter2"}, "1234 and hunter2", "*** and ***"),
        ({"API_KEY_PROD": "made-up-1", "API_KEYS": "made-up-2"}, "made-up-1 made-up-2", "*** ***"),
        ({"JWT_SECRET_V2": "x" * 4000}, "x" * 4000, "***"),
        ({}, "API_KEY_PROD=made-up-1 DB_PASSWORD_1=abc", "API_KEY_PROD=*** DB_PASSWORD_1=***"),
        ({"PASSWORD_MIN_LENGTH": "8", "TOKEN_TTL": "31536000"}, "8 of 31536000", "8 of 31536000"),
        ({"TOKEN_URL": "https://login.test", "KEY_TYPE": "rsa"}, "rsa: https://login.test", "rsa: https://login.test"),
        ({}, "MAX_TOKENS=4096 PASSWORD_FILE=/run/secrets/db", "MAX_TOKENS=4096 PASSWORD_FILE=/run/secrets/db"),
        ({}, "curl -s a; curl b curl -u ann:hunter22 c", "curl -s a; curl b curl -u ann:*** c"),
        ({}, "//a:b//c:d redis://:ab//cd@cache", "//a:b//c:d redis://:***@cache"),
        ({"USE_TOKEN": "1"}, "exit code 1", "exit code 1"),
        ({"PWD": "/Users/Ann/shop", "HOME": "/Users/Ann"}, "File /Users/Ann/shop/a.py", "File /Users/Ann/shop/a.py"),
        ({}, "failed to fetch token: timeout", "failed to fetch token: timeout"),
    ],
)
def test_only_credentials_are_hidden_in_output(variables: dict[str, str], line: str, shown: str) -> None:
    task = Task(id="t1", service_id="s1", service_name="worker", spec=TaskSpec(ContainerSpec(args=("python",))))
    assert hide_in_line(line, credentials_of(task, variables)) == shown


@pytest.mark.slow
@pytest.mark.parametrize("repeated", ['{"agent": "curl/8.5.0"}, ', "mysql ", "redis-cli ", "//a:b", "x-", ".-"])
def test_a_very_long_line_is_searched(repeated: str) -> None:
    """A search in quadratic time would take hours."""
    line = repeated * (400_000 // len(repeated))
    assert hide_in_line(f"{line} ; TOKEN=hunter22", ()) == f"{line} ; TOKEN=***"


def test_a_recorded_spec_has_no_credential_in_any_setting() -> None:
    container = ContainerSpec(
        args=("serve", "--requirepass", "first-secret", "second-secret", "--port", "80"),
        env=("TOKEN=second-secret",),
        healthcheck=HealthConfig(test=("CMD-SHELL", "redis-cli -a third-secret ping")),
        labels={"db.password": "fourth-secret"},
        mounts=(Mount(MountType.VOLUME, "data", "/data", driver_opts={"o": "password=fifth-secret"}),),
    )
    hidden = without_credentials(container)
    assert "-secret" not in repr(hidden)
    assert hidden.args == ("serve", "--requirepass", "***", "***", "--port", "80")
    assert without_credentials(hidden) == hidden
