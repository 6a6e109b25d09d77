"""Says how to run a manual job, to a user who has named it where a service is needed."""

from swarmtui.project.cluster_file import ClusterFile


def describe_manual_job(file: ClusterFile | None, name: str) -> str:
    """Return the error message for the manual job `name`, or "" if the file has no such job."""
    job = file.jobs.get(name) if file is not None else None
    if job is None or not job.is_manual:
        return ""
    if not job.allows_run:
        return f"{name} is a job with manual: false and no schedule, so it never runs; change its triggers"
    return f"{name} is a job without a schedule; run it with: swarmtui run {name}"
