"""Only a task's processes have a label."""

import subprocess

from swarmtui.platforms.task_labels import label_for, read_label, set_label
from tests.support.tiers import linux_only


@linux_only("resource limits of other processes")
def test_a_process_has_only_the_label_that_was_set():
    label = label_for("cluster/node/task")
    with (
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as plain,
        subprocess.Popen(["cat"], stdin=subprocess.PIPE, preexec_fn=lambda: set_label(label)) as labelled,
    ):
        assert read_label(plain.pid) == 0
        assert read_label(labelled.pid) == label
