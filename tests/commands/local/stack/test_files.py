"""Which files, variables and profiles `stack deploy` and `stack config` use."""

import pytest

from swarmtui.objects.records import Service

FILES = {
    "compose.yaml": "services: {web: {command: '${STAGE:-dev}'}, debug: {command: debug, profiles: [tools]}}",
    "extra.yaml": "services: {web: {command: extra}, db: {command: db}}",
    "staging.env": "STAGE=staging",
    "docs/.env": "STAGE=docs",
    "mocks/compose.yaml": "services: {mock: {command: mock}}",
}


@pytest.fixture
def commands(empty, tmp_path, autojump_clock):
    """Return a function that returns the command of each service."""
    for name, text in FILES.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)

    def read() -> dict[str, str]:
        containers = {one.name: one.spec.task_template.container_spec for one in empty.cluster.store.all(Service)}
        return {name: (*one.command, *one.args)[-1] for name, one in containers.items()}

    return read


@pytest.mark.parametrize(
    ("line", "directory", "added"),
    [
        ("stack deploy --prune", ".", {}),
        ("stack deploy --prune", "docs", {}),
        ("stack deploy", "mocks", {"mock": "mock"}),
        ("stack deploy shop", ".", {"shop_web": "dev"}),
        ("stack deploy --ordered --detach shop", ".", {"shop_web": "dev"}),
    ],
)
async def test_only_the_projects_own_services_come_from_the_kept_files(
    run_command, commands, tmp_path, line, directory, added
):
    await run_command("-f compose.yaml -f extra.yaml up -d")
    await run_command(line, start=tmp_path / directory)
    assert commands() == {"web": "extra", "db": "db", **added}


@pytest.mark.parametrize(
    ("line", "directory", "changed"),
    [
        ("--env-file staging.env stack deploy", ".", {"web": "staging"}),
        ("--env-file staging.env stack deploy -c compose.yaml shop", ".", {"shop_web": "staging"}),
        ("-f extra.yaml stack deploy", ".", {"web": "extra", "db": "db"}),
        ("-f extra.yaml stack deploy shop", ".", {"shop_web": "extra", "shop_db": "db"}),
        ("--profile tools stack deploy", ".", {"debug": "debug"}),
        ("stack deploy", "docs", {"web": "docs"}),
    ],
)
async def test_deploy_reads_the_project_as_up_does(run_command, commands, tmp_path, line, directory, changed):
    await run_command("up -d")
    await run_command(line, start=tmp_path / directory)
    assert commands() == {"web": "dev", **changed}


async def test_config_uses_the_options_before_the_command(run_command, commands, tmp_path):
    (tmp_path / "compose.yaml").write_text("services: {web: {image: 'web:${STAGE:-dev}', profiles: [tools]}}")
    out = await run_command("--env-file staging.env --profile tools stack config")
    assert "web:staging" in out.items[0].text
