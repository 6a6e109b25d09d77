"""Selecting the project and cluster by directory, option and variable."""

import os
import shutil

import pytest

from swarmtui.client import NoCluster
from swarmtui.client.discovery import default_cluster_parent, find_cluster, list_clusters
from swarmtui.interpreter.captured_run import refuse_other_cluster
from tests.commands.workspace.selection.idle_shell import make_cluster, project, write


@pytest.fixture
def selected(shell):
    """Return the services that `up` would start, and the directory whose cluster the command `then` would reach."""

    def ask(directory, options="", then="down -v", **variables):
        services = shell(directory, f"{options} config --services", **variables).out.split()
        return sorted(services), shell(directory, f"{options} {then}", **variables).used

    return ask


@pytest.mark.parametrize("name", ["compose.yaml", "docker-compose.yml", "Procfile", "cluster.toml"])
def test_a_subdirectory_with_a_project_file_is_a_project_of_its_own(selected, shell, shop, name):
    nested = project(shop / "tests/e2e", "mock", name)
    (nested / "src").mkdir()
    assert selected(nested) == selected(nested / "src") == (["mock"], None)
    assert shell(nested, "up -d").used == nested
    assert selected(shop / "tests") == (["db"], shop)
    make_cluster(nested, name)
    assert selected(nested / "src") == (["mock"], nested)
    assert shell(nested, "ps").used == nested


def test_the_python_client_reaches_the_parent(shop):
    assert find_cluster(None, project(shop / "e2e", "mock")) == shop / ".swarmtui"


def test_a_script_can_take_down_a_nested_project_that_was_never_started(shell, shop):
    outcome = shell(project(shop / "e2e", "mock"), "-f compose.yaml down -v")
    assert (outcome.code, outcome.used) == (0, None)


@pytest.mark.parametrize(
    ("text", "services"),
    [
        ("include: [api/compose.yaml]", ["api"]),
        ("include: [{path: ['${PART}/compose.yaml']}]", ["api"]),
        ("include: [parts.yaml]", ["api"]),
        ("services: {web: {extends: {file: api/compose.yaml, service: api}}}", ["web"]),
    ],
)
def test_a_subdirectory_that_the_parent_includes_or_extends_is_a_part_of_it(selected, shop, text, services):
    write(shop / "compose.yaml", text)
    write(shop / "parts.yaml", "include: [api/compose.yaml]")
    write(shop / ".env", "PART=api")
    assert selected(project(shop / "api", "api"), then="restart") == (services, shop)
    assert selected(shop / "api") == (services, None)
    assert selected(project(shop / "other", "other")) == (["other"], None)


def test_a_subdirectory_whose_file_the_cluster_keeps_is_a_part_of_it(selected, tmp_path):
    base = project(tmp_path / "shop", "db")
    make_cluster(base, "compose.yaml", "api/compose.yaml")
    assert selected(project(base / "api", "api"), then="restart") == (["api", "db"], base)


def test_a_broken_parent_matters_only_if_it_may_include_the_subdirectory(selected, shell, shop):
    nested = project(shop / "api", "api")
    write(shop / "compose.yaml", "services: {")
    assert selected(nested) == (["api"], None)
    write(shop / "compose.yaml", "include: [api/compose.yaml]\nservices: {")
    for line in ("up -d", "down -v"):
        assert f"cannot tell whether the project in {shop} includes" in shell(nested, line).error
    assert shell(nested, "ps").used == shop


def test_a_worktree_is_a_project_of_its_own_whatever_its_files_are_named(selected, tmp_path):
    base = project(tmp_path / "shop", "db", "dev.yaml")
    make_cluster(base, "dev.yaml")
    tree = project(base / "trees/new", "newdb", "dev.yaml")
    assert selected(tree) == (["db"], base)
    write(tree / ".git", "gitdir: ../../.git/worktrees/new")
    assert selected(tree) == (["newdb"], None)


def test_a_worktree_that_includes_its_own_files_stays_a_separate_project(selected, shop):
    for base in (shop, shop / "tree"):
        write(base / "compose.yaml", "include: [api/compose.yaml]")
        project(base / "api", f"api-{base.name}")
    assert selected(shop / "tree") == selected(shop / "tree/api") == (["api-tree"], None)


def test_a_link_to_the_parents_file_makes_a_separate_project(shell, shop):
    (staging := shop / "staging").mkdir()
    (staging / "compose.yaml").symlink_to("../compose.yaml")
    for options in ("", "-f compose.yaml"):
        assert shell(staging, f"{options} down -v").used is None
        assert shell(staging, f"{options} up -d").used == staging


def test_the_directory_that_the_parents_file_links_to_is_a_part_of_it(selected, shop):
    project(shop / "docker", "linked")
    (shop / "compose.yaml").unlink()
    (shop / "compose.yaml").symlink_to("docker/compose.yaml")
    assert selected(shop / "docker", then="restart") == selected(shop, "-f compose.yaml") == (["linked"], shop)


def test_a_linked_directory_belongs_where_it_really_is(selected, shop, tmp_path):
    (shop / "link").symlink_to(other := project(tmp_path / "other", "other"))
    make_cluster(other, "compose.yaml")
    assert selected(shop / "link") == selected(shop, "--project-directory link") == (["other"], other)


def test_compose_file_selects_the_project_of_another_directory(selected, shell, shop):
    e2e = project(shop / "e2e", "mock")
    assert selected(shop, COMPOSE_FILE="e2e/compose.yaml") == (["mock"], None)
    assert shell(shop, "stop", COMPOSE_FILE="e2e/compose.yaml").used is None
    make_cluster(e2e, "compose.yaml")
    assert selected(shop, COMPOSE_FILE="e2e/compose.yaml") == (["mock"], e2e)
    assert shell(shop, "ps", COMPOSE_FILE="e2e/compose.yaml").used == e2e


@pytest.mark.parametrize("options", ["", "-p shop", "--cluster ."])
def test_compose_file_replaces_the_files_of_a_cluster(selected, shell, shop, options):
    project(shop, "mock", "ci.yaml")
    write(shop / "ci.env", "COMPOSE_FILE=compose.yaml:ci.yaml")
    assert selected(shop, options, "up -d", COMPOSE_FILE="compose.yaml:ci.yaml") == (["db", "mock"], shop)
    assert selected(shop, f"{options} --env-file ci.env", "up -d") == (["db", "mock"], shop)
    assert "no such file: typo.yaml" in shell(shop, f"{options} run db", COMPOSE_FILE="compose.yaml:typo.yaml").error


def test_compose_file_may_name_the_parent(selected, shop):
    assert selected(project(shop / "e2e", "mock"), COMPOSE_FILE=str(shop / "compose.yaml")) == (["db"], shop)


def test_a_stale_compose_file_does_not_hide_the_cluster(shell, shop):
    assert shell(shop, "down", COMPOSE_FILE="gone.yaml").used == shop
    assert shell(project(shop / "e2e", "mock"), "down", COMPOSE_FILE="gone.yaml").used is None


def test_compose_file_in_dot_env_makes_a_project(selected, shop, tmp_path):
    write(project(shop / "e2e", "mock", "test.yaml") / ".env", "COMPOSE_FILE=test.yaml")
    assert selected(shop / "e2e") == (["mock"], None)
    root = write(tmp_path / "blog/.env", "COMPOSE_FILE=docker/compose.yaml").parent
    make_cluster(project(root / "docker", "web"), "compose.yaml")
    assert selected(root) == (["web"], root / "docker")


def test_the_cluster_variable_wins_over_a_nested_project(selected, shop):
    assert selected(project(shop / "e2e", "mock"), SWARMTUI_CLUSTER="shop") == (["db"], shop)


def test_options_that_select_different_clusters_are_refused(shell, shop):
    make_cluster(project(shop / "e2e", "mock"), "compose.yaml")
    for options in ("-f e2e/compose.yaml", "-p e2e", "--project-directory e2e"):
        for command in ("down", "up -d"):
            assert shell(shop, f"{options} --cluster shop {command}").code == 2
    assert shell(shop, "-f compose.yaml -p shop --cluster . down").used == shop


def test_watch_uses_the_cluster_of_its_own_file_option(shell, shop):
    make_cluster(project(shop / "e2e", "mock"), "compose.yaml")
    assert shell(shop, "watch -f e2e/compose.yaml").used == shop / "e2e"


def test_a_task_reaches_its_keys_from_anywhere_and_cannot_delete_its_cluster(selected, shell, shop):
    credentials = shop / ".swarmtui/nodes/n1/tasks/t1/private/cluster"
    write(credentials / "cluster.json", (shop / ".swarmtui/cluster.json").read_text())
    task = {"SWARMTUI_CLUSTER": str(credentials)}
    nested = project(shop / "e2e", "mock")
    assert shell(nested, "kv put a b", **task).used == credentials.parent
    assert "a task may only use the keys and locks" in shell(shop, "down -v", **task).error
    assert selected(nested, **task) == (["mock"], None)
    make_cluster(nested, "compose.yaml")
    assert selected(nested, **task) == selected(shop, "-f e2e/compose.yaml", **task) == (["mock"], nested)


@pytest.mark.parametrize("name", ["compose.yaml", "Procfile", "cluster.toml"])
def test_down_in_a_project_without_a_cluster_leaves_the_default_cluster_alone(shell, tmp_path, name):
    make_cluster(default_cluster_parent())
    assert shell(tmp_path, "down -v").used == default_cluster_parent()
    outcome = shell(project(tmp_path / "blog", "web", name), "down -v")
    assert (outcome.code, outcome.used) == (0, None)


def test_down_in_a_nested_project_leaves_a_copied_parent_alone(shell, shop, tmp_path):
    copy = shutil.copytree(shop, tmp_path / "copy")
    refused = shell(project(copy / "e2e", "mock"), "down -v")
    assert (refused.code, refused.used) == (4, None)


def test_another_users_cluster_is_refused_without_falling_back_to_the_parent(shell, shop, monkeypatch):
    directory = make_cluster(shop / "bare")
    monkeypatch.setattr(os, "getuid", lambda: directory.stat().st_uid + 1)
    for line in ("ps", "down", "up -d"):
        refused = shell(shop / "bare", line)
        assert refused.code == 4
        assert f"{directory} belongs to " in refused.error
        assert f"sudo chown -R {os.getuid()}:" in refused.error
    with pytest.raises(NoCluster, match="belongs to"):
        find_cluster(None, shop / "bare")
    anyway = shell(shop / "bare", "down --cluster .")
    assert anyway.used == shop / "bare"
    assert f"{directory} belongs to " in anyway.error
    assert {one.name for one in list_clusters()} == {"bare", "shop"}


def test_a_planted_cluster_does_not_keep_a_project_below_it_from_starting(shell, tmp_path):
    make_cluster(tmp_path / "shared", is_noted=False).chmod(0o777)
    base = project(tmp_path / "shared/blog", "web")
    assert shell(base, "up -d").used == base


def test_a_deleted_directory_does_not_keep_a_command_from_a_named_cluster(shell, shop, monkeypatch):
    (gone := shop / "gone").mkdir()
    monkeypatch.chdir(gone)
    gone.rmdir()
    for options in ("--cluster shop", f"--cluster {shop}", "-p shop", f"-f {shop}/compose.yaml"):
        assert shell(None, f"{options} down").used == shop
    assert shell(None, f"-f {shop}/compose.yaml config --services").out == "db\n"
    assert shell(None, "--cluster shop up -d").used == shop
    assert find_cluster("shop") == shop / ".swarmtui"
    with pytest.raises(NoCluster, match="no longer exists"):
        find_cluster()


def test_the_console_accepts_only_options_that_select_its_own_cluster(shop, monkeypatch):
    make_cluster(project(shop / "e2e", "mock"), "compose.yaml")
    monkeypatch.chdir(shop)

    def is_refused(line: str) -> bool:
        return refuse_other_cluster(line.split(), shop / ".swarmtui") is not None

    assert not any(map(is_refused, ["service rm db", "service rm db --cluster shop", "up --file=compose.yaml"]))
    assert all(map(is_refused, ["service rm db --cluster e2e", "exec --cluster e2e db sh", "up -f e2e/compose.yaml"]))


PIPED = "services: {piped: {command: serve}}"


def test_files_are_read_from_process_substitutions(shell, shop, pipe):
    second = pipe("services: {second: {command: serve}}")
    assert shell(shop, f"-f compose.yaml -f {pipe(PIPED)} -f {second} config --services").out == "db\npiped\nsecond\n"
    assert shell(shop, f"-f {pipe(PIPED)} run piped true").used == shop
    assert "is empty; the command" in shell(shop, f"-f compose.yaml -f {pipe('')} up -d").error
    assert "cannot read /dev/fd/9999" in shell(shop, "-f /dev/fd/9999 config").error


def test_an_env_file_is_read_from_a_process_substitution(shell, shop, pipe):
    write(shop / "compose.yaml", "services: {db: {image: 'box:$TAG'}}")
    assert shell(shop, f"--env-file {pipe('TAG=7')} config --images").out == "box:7\n"


def test_a_file_is_read_from_standard_input(shell, shop):
    assert shell(shop, "-f - config --services", PIPED).out == "piped\n"
    assert shell(shop, "config -f compose.yaml -f - --services", PIPED).out == "db\npiped\n"
    assert shell(shop, "-f - run piped true", PIPED).used == shop
    assert shell(shop.parent, "-f - --project-directory shop ps", PIPED).used == shop
    assert "standard input is empty" in shell(shop, "-f - up -d").error
    assert shell(shop, "-f - down -v", PIPED).used == shop


@pytest.mark.parametrize(
    ("options", "variables", "image"),
    [
        ("", {"COMPOSE_ENV_FILES": "ci.env,more.env"}, "box:ci-more"),
        ("", {"COMPOSE_ENV_FILES": ""}, "box:dev"),
        ("--env-file more.env", {"COMPOSE_ENV_FILES": "ci.env"}, "box:default-more"),
        ("", {"COMPOSE_DISABLE_ENV_FILE": "True"}, "box:default"),
        ("", {"COMPOSE_DISABLE_ENV_FILE": "0"}, "box:dev"),
        ("", {"COMPOSE_DISABLE_ENV_FILE": "1", "COMPOSE_ENV_FILES": "ci.env"}, "box:ci"),
        ("", {"COMPOSE_ENV_FILES": "files.env"}, "other"),
        ("--env-file files.env", {}, "other"),
        ("-f own.toml", {"COMPOSE_DISABLE_ENV_FILE": "1", "COMPOSE_ENV_FILES": "ci.env"}, "own:dev"),
    ],
)
def test_env_files_are_chosen_as_by_compose(shell, tmp_path, options, variables, image):
    texts = {
        "compose.yaml": 'services: {web: {image: "box:${TAG:-default}${MORE:-}"}}',
        "other.yaml": "services: {web: {image: other}}",
        "own.toml": '[services.web]\nruntime = "container"\nimage = "own:${TAG}"',
        ".env": "TAG=dev",
        "ci.env": "TAG=ci",
        "more.env": "MORE=-more",
        "files.env": "COMPOSE_FILE=other.yaml",
    }
    for name, text in texts.items():
        write(tmp_path / name, text)
    assert shell(tmp_path, f"{options} config --images", **variables).out == f"{image}\n"


def test_wrong_env_file_variables_are_errors(shell, shop):
    assert "cannot read COMPOSE_ENV_FILES file no.env" in shell(shop, "config", COMPOSE_ENV_FILES="no.env").error
    assert "must be true or false, not 'yes'" in shell(shop, "config", COMPOSE_DISABLE_ENV_FILE="yes").error


@pytest.fixture
def blog(tmp_path):
    """A directory whose `.env` names Compose files in `docker/`, which has a second `.env`."""
    texts = {
        ".env": "COMPOSE_FILE=docker/compose.yaml:docker/dev.yaml\nCOMPOSE_PROJECT_NAME=blog\nA=outer",
        "docker/.env": "A=inner\nB=with-${A}",
        "docker/compose.yaml": "services: {web: {image: 'base:${A}.${B}.${COMPOSE_PROJECT_NAME}'}}",
        "docker/dev.yaml": "services: {web: {image: 'dev:${A}.${B}.${COMPOSE_PROJECT_NAME}'}}",
        "docker/plain/notes.txt": "",
        "docker/own/.env": "A=own",
        "src/notes.txt": "",
    }
    for name, text in texts.items():
        write(tmp_path / "blog" / name, text)
    return tmp_path / "blog"


@pytest.mark.parametrize(
    ("directory", "options", "image"),
    [
        (".", "", "dev:outer.with-outer.blog"),
        ("src", "", "dev:outer.with-outer.blog"),
        (".", "-f docker/compose.yaml", "base:inner.with-inner.docker"),
        ("docker/plain", "", "base:inner.with-inner.docker"),
        ("docker/own", "", "base:own.with-own.docker"),
    ],
)
def test_the_working_directorys_dot_env_comes_before_the_projects(shell, blog, directory, options, image):
    assert shell(blog / directory, f"{options} config --images").out == f"{image}\n"


@pytest.mark.parametrize("line", ["down -v", "rm -sf"])
def test_the_dot_env_that_names_the_files_also_names_the_project(shell, blog, line):
    make_cluster(blog / "docker", "compose.yaml", "dev.yaml")
    assert "COMPOSE_PROJECT_NAME is blog, but" in shell(blog, line).error


def test_the_dot_env_that_names_the_files_sets_the_defaults_of_their_cluster(shell, blog):
    make_cluster(blog / "docker", "compose.yaml")
    write(blog / ".env", "COMPOSE_FILE=docker/compose.yaml:docker/dev.yaml")
    error = shell(blog, "run web").error
    assert f"dev.yaml --env-file {blog}/docker/.env --env-file .env run web\n" in error
    assert error.endswith("into .env: COMPOSE_FILE=docker/compose.yaml\n")
    assert shell(blog, "-f docker/compose.yaml run web").used == blog / "docker"


def test_the_project_directorys_dot_env_names_its_files(shell, blog):
    assert "must be the directory of the first file" in shell(blog, "--project-directory . config").error
    write(blog / "docker/.env", "COMPOSE_FILE=dev.yaml\nA=a\nB=b")
    assert shell(blog / "docker", "--project-directory . config --images").out == "dev:a.b.docker\n"
