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
        ({"USE_TOKEN": "1"}, "exit code 1", "exit code 1"),
        ({"PWD": "/Users/Ann/shop", "HOME": "/Users/Ann"}, "File /Users/Ann/shop/a.py", "File /Users/Ann/shop/a.py"),
        ({}, "failed to fetch token: timeout", "failed to fetch token: timeout"),
    ],
)
def test_only_credentials_are_hidden_in_output(variables: dict[str, str], line: str, shown: str) -> None:
    task = Task(id="t1", service_id="s1", service_name="worker", spec=TaskSpec(ContainerSpec(args=("python",))))
    assert hide_in_line(line, credentials_of(task, variables)) == shown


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
