"""The rule of one writer, for every combination of its facts."""

import itertools

import attrs

from swarmtui.engine.one_writer import (
    DataUse,
    ProjectRun,
    Relation,
    Runner,
    refusal_text,
    relation_between,
    warning_texts,
)

BOTH = (False, True)


def test_runs_are_of_one_project_if_they_share_a_name_a_directory_or_a_repository() -> None:
    own_runners = (Runner.CLUSTER, Runner.TEMPORARY_CLUSTER, Runner.ONE_OFF)
    for ours, theirs, name, directory, repository in itertools.product(own_runners, Runner, *[BOTH] * 3):
        one = ProjectRun(ours, "1", "my-shop", "/shop", "commit")
        other = ProjectRun(theirs, "2", "my_shop" * name, "/shop" if directory else "/other", "commit" * repository)
        runners = {ours, theirs}
        if directory and Runner.ONE_OFF in runners and runners <= {Runner.ONE_OFF, Runner.CLUSTER}:
            expected = Relation.SAME_RUN
        else:
            expected = Relation.SAME_PROJECT if name or directory or repository else Relation.UNRELATED
        assert relation_between(one, other) is expected, (one, other)
        assert relation_between(one, one) is Relation.SAME_RUN


def test_two_runs_without_a_name_directory_or_repository_are_unrelated() -> None:
    assert relation_between(ProjectRun(Runner.ONE_OFF), ProjectRun(Runner.OTHER)) is Relation.UNRELATED


def test_another_run_of_the_projects_database_is_refused_and_other_writers_are_reported() -> None:
    for runner, relation, is_running, sign, is_composes in itertools.product(
        Runner, Relation, BOTH, ("", "it is mounted at /data"), BOTH
    ):
        use = DataUse(
            data="directory /shop/pgdata",
            key="./pgdata",
            container="shop-db-1",
            run=ProjectRun(runner, "2", "shop", "/other"),
            relation=relation,
            is_running=is_running,
            database_sign=sign,
            is_composes_volume=is_composes,
        )
        conflicts = relation is not Relation.SAME_RUN
        is_rival = bool(sign) and (relation is Relation.SAME_PROJECT or (is_composes and runner is Runner.OTHER))
        may_restart = bool(sign) and relation is Relation.SAME_PROJECT and runner is Runner.COMPOSE
        refusal, warnings = refusal_text([use]), warning_texts([use])
        assert bool(refusal) == (conflicts and is_running and is_rival), use
        assert bool(warnings) == (conflicts and (not is_rival if is_running else may_restart)), use
        assert all("shop-db-1" in text and "/shop/pgdata" in text for text in (refusal, *warnings) if text)
        assert not refusal or "add ./pgdata to `allow_volumes`" in refusal


def test_a_container_of_compose_run_is_stopped_by_name_and_never_restarted() -> None:
    run = ProjectRun(Runner.COMPOSE, project="shop")
    use = DataUse(
        data="volume v",
        key="v",
        container="db-run",
        run=run,
        relation=Relation.SAME_PROJECT,
        is_one_off=True,
        database_sign="a",
    )
    assert "stop it with: docker stop db-run;" in refusal_text([use])
    assert warning_texts([attrs.evolve(use, is_running=False)]) == []
