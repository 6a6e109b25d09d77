"""Waits for services, jobs and the cluster to reach a state, and reports progress.

`up` waits through `startup` and `cluster`. `services`, `jobs` and `dependencies` wait for single services, and
`stop_start` stops and starts them. All of them use `polling.Poller`. `ports` and `ending` are the last part of a wait,
which does not count towards a lesson's `step_limit`. `blocked_starts` ends a wait if the port of a dependency is taken,
and `steps` if another command ends a `pre_start` step.
`empty_nodes` is the wait of `drain --detach=false`. `up_progress` has the progress lines of `up`.
"""
