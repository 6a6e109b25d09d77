"""Tests how the console shows jobs, using records from the real manager."""

import pytest

from swarmtui.console.panes.bars.badge import health_badge
from swarmtui.objects.specs import ReplicatedJobMode, RestartPolicy
from swarmtui.objects.states import RestartCondition
from tests.console.support.scenes import project_header
from tests.manager.job_cluster import NIGHTLY, Jobs
from tests.manager.minicluster import Program

FAILS = {"program": Program(ends=0.1, code=1), "restart": RestartPolicy(RestartCondition.NONE)}


@pytest.mark.parametrize(
    ("mode", "how", "after_s", "text", "word", "line"),
    [
        (ReplicatedJobMode(5, 2), {}, 1.5, "2/5 completed", "HEALTHY", "5 running"),
        (ReplicatedJobMode(5, 2), {}, 4, "5/5 completed", "HEALTHY", "4 running · 1 complete"),
        (NIGHTLY, {}, 1, "next 2024-10-0", "HEALTHY", "4 running · 1 scheduled"),
        (NIGHTLY, FAILS, 7, "0/1 completed, 1 failed, next", "job FAILED", "✗ job: "),
        (ReplicatedJobMode(), {"cpus": 99}, 1, "no node fits", "job STUCK", "job: no node fits"),
    ],
)
def test_only_a_job_that_cannot_do_its_work_is_trouble(observed, mode, how, after_s, text, word, line):
    jobs = Jobs(mode, **how)
    jobs.run(after_s)
    observed.cluster.services += (jobs.job,)
    observed.cluster.tasks.update({task.id: task for task in jobs.tasks("job")})
    observed.cluster.emit_records()
    snapshot = observed.snapshot()
    assert text in snapshot.service("job").text
    assert word in health_badge(snapshot)[0]
    assert line in project_header(observed)
