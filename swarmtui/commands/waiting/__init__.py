"""Waits for services, jobs and the cluster to reach a state, and reports progress.

`startup` and `cluster` are the waits of `up`; `services`, `jobs` and `dependencies` wait for single services;
`stop_start` stops and starts them. All of them use the `Poller` of `polling`.
"""
