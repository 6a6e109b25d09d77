"""Bugs in the commands' rules and in the deletion of old secrets, which the fast tests must notice."""

from tests.system.mutations.mutation import Mutation

VOTE_STEPS = "tests/node/test_step_recorder.py"
OLD_SECRETS = (
    "tests/datadir/test_private_files.py::test_the_secrets_of_an_old_layout_are_neither_left_in_the_project_nor_moved"
)

MUTATIONS = (
    Mutation(
        name="invalid-files-do-not-refuse-down",
        rule="invalid Compose files refuse down --volumes",
        file="swarmtui/commands/down/rule_choice.py",
        old="return RuleChoice(rules, refusal=files.error)",
        new="return RuleChoice(rules, warning=files.error)",
        tests=("tests/commands/down/test_rule_choice.py",),
    ),
    Mutation(
        name="default-files-protect-nothing",
        rule="the default files protect their volumes from a command with other files",
        file="swarmtui/commands/down/rule_choice.py",
        old="files.protected_by_defaults.union(",
        new="frozenset().union(",
        tests=("tests/commands/down/test_rule_choice.py",),
    ),
    Mutation(
        name="a-copy-forgets-the-original",
        rule="deleting a copy keeps the original's record and output",
        file="swarmtui/commands/down/deletion_plan.py",
        old="forgets_cluster=target is not DownTarget.COPY",
        new="forgets_cluster=True",
        tests=("tests/commands/down/test_deletion_plan.py",),
    ),
    Mutation(
        name="tasks-of-removed-services-are-no-writers",
        rule="a removed service's task may still write to a database",
        file="swarmtui/commands/apply/possible_writers.py",
        old=" or task.service_id not in stored_ids",
        new="",
        tests=("tests/commands/apply/test_possible_writers.py",),
    ),
    Mutation(
        name="a-volume-that-seems-external-is-not-kept",
        rule="down --volumes spares a posted volume that seems to be the engine's",
        file="swarmtui/commands/docker_api/volume_choice.py",
        old=", volume_to_keep=full_name",
        new="",
        tests=("tests/commands/docker_api/test_volume_choice.py",),
    ),
    Mutation(
        name="run-keeps-a-dropped-mount",
        rule="run does not work on the data of a dropped mount",
        file="swarmtui/commands/apply/dropped_mounts.py",
        old="request.was_running and request.verb is Verb.UP",
        new="request.was_running",
        tests=("tests/commands/apply/test_dropped_mounts.py",),
    ),
    Mutation(
        name="a-guarded-old-port-excuses-a-missing-env-file",
        rule="a worktree without .env is refused at another checkout's port",
        file="swarmtui/commands/ports/evidence/taken_ports.py",
        old="= refuses_callers and not lacks_env_file",
        new="= refuses_callers",
        tests=("tests/commands/ports/test_evidence.py",),
    ),
    Mutation(
        name="a-running-profile-loses-its-port",
        rule="a running service of an inactive profile keeps its port",
        file="swarmtui/commands/ports/own_port_rules.py",
        old=" if name not in recorded_names",
        new="",
        tests=("tests/commands/ports/test_own_port_rules.py",),
    ),
    Mutation(
        name="run-replaces-the-kept-files",
        rule="only up replaces the files that a cluster keeps",
        file="swarmtui/commands/loading/file_rules.py",
        old="if not for_run and (",
        new="if (",
        tests=("tests/commands/loading/test_file_rules.py",),
    ),
    Mutation(
        name="advice-drops-no-deps",
        rule="the advice for an edit starts no dependency that was left out",
        file="swarmtui/commands/apply/differences.py",
        old='    if reading.no_deps:\n        words.append("--no-deps")\n',
        new="",
        tests=("tests/commands/apply/test_differences.py",),
    ),
    Mutation(
        name="an-earlier-run-ends-the-wait",
        rule="only a run of a job's latest spec ends the wait",
        file="swarmtui/health/jobs.py",
        old="status.spec_version != service.spec_version or ",
        new="",
        tests=("tests/health/test_jobs.py",),
    ),
    Mutation(
        name="a-database-counts-as-an-edit",
        rule="a mounted database never restarts its container",
        file="swarmtui/engine/edit_signs.py",
        old=" or file.is_database",
        new="",
        tests=("tests/engine/test_edit_signs.py",),
    ),
    Mutation(
        name="old-task-secrets-are-moved",
        rule="an upgrade deletes the secrets of ended tasks",
        file="swarmtui/datadir/private_files.py",
        old="        _delete(task, _TASK_SECRETS)\n",
        new="",
        tests=(OLD_SECRETS,),
    ),
    Mutation(
        name="old-piped-env-stays",
        rule="an upgrade deletes the piped .env from the project",
        file="swarmtui/datadir/private_files.py",
        old=', "piped-env.json")',
        new=",)",
        tests=(OLD_SECRETS,),
    ),
    Mutation(
        name="every-vote-is-shown-as-a-refusal",
        rule="a step says whether its vote was granted",
        file="swarmtui/steps/capture.py",
        old="copy.is_accepted = message.granted",
        new="copy.is_accepted = False",
        tests=(VOTE_STEPS,),
    ),
    Mutation(
        name="heavy-load-hides-votes",
        rule="the votes of an election are recorded under any load",
        file="swarmtui/node/reporting/step_recorder.py",
        old="if self._gap is not None and isinstance(message, _ELECTION_MESSAGES):",
        new="if False:",
        tests=(VOTE_STEPS,),
    ),
)
