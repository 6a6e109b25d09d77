"""Regenerate the manual's glossary from the console's definitions: `python -m tests.system.docs.glossary_page`."""

from pathlib import Path

from swarmtui.lessons.glossary import COURSE_WORDS, RAFT_WORDS, SERVICE_WORDS, SWARM_WORDS

PAGE = Path(__file__).parents[3] / "docs/reference/glossary.md"
HEAD = """# Glossary

<!-- Generated from swarmtui/lessons/glossary.py by `python -m tests.system.docs.glossary_page`. -->

[Concepts](../getting-started/concepts.md) explains how these fit together.
In the console, `?` shows the words of the current screen."""
# The manual uses these words, but neither the console's help nor a lesson defines them.
MANUAL_WORDS = {
    "cluster": "the nodes that share one log, with their services and keys",
    "project": "the services of a Compose file, Procfile or `cluster.toml`",
    "stack": "a named group of services, deployed to a running cluster",
    "job": "a service whose tasks are meant to finish",
    "migration": "a service that must complete first, because another depends on it with "
    "`service_completed_successfully`",
    "spec": "a service's settings; each change makes a new version of the service",
    "healthy": "a task that passes its health check; a cluster with [no known problem](health.md)",
    "ready task": "one that has passed its health check or, without a check, has run for a second; "
    "[commands wait for this](health.md#what-each-command-waits-for)",
    "ready node": "one whose heartbeats reach the leader; `node ls` shows it as `Ready`",
    "`Ready` in `ps`": "Docker's name for [the state](scheduling.md#task-states) of a task that is prepared, "
    "but has not started yet",
    "server": "a service that is [expected to listen](health.md#whether-it-works-now) on a port",
    "problem": "something that keeps the cluster from being healthy; each has a [status word](health.md#status-words)",
    "note": "a report of something that may be harmless, such as a [closed or unreachable port](port-checks.md) or, "
    "on a Docker swarm, [the state of a task](real-swarm.md#notes-on-tasks) or of an update",
    "fault": "a failure that you cause on purpose, such as a kill or a partition",
    "host process": "the parent of the nodes, which forwards ports and injects faults",
    "published port": "a port of this machine that leads to a service",
    "forwarded port": "a published port whose connections the host process passes on to the tasks",
}
SECTIONS = {
    "Services": SERVICE_WORDS,
    "The swarm": SWARM_WORDS,
    "Raft": RAFT_WORDS,
    "In the lessons": COURSE_WORDS,
    "In the manual": MANUAL_WORDS,
}


def page() -> str:
    lines = [HEAD]
    for title, words in SECTIONS.items():
        lines += ["", f"## {title}", "", "| Word | Meaning |", "|---|---|"]
        lines += [f"| {word} | {meaning} |" for word, meaning in words.items()]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    PAGE.write_text(page())
