"""The containers of a fake engine's tasks: why they ended, and what they use."""

from collections import Counter
from datetime import UTC, datetime

MIB = 2**20


def check_runs(*runs):
    """Return the `State` of a container whose checks all failed, each with an exit code and an output."""
    log = [{"ExitCode": exit_code, "Output": output} for exit_code, output in runs]
    return {"Health": {"Status": "unhealthy", "FailingStreak": len(log), "Log": log}}


def end_containers(engine, service, state, exit_code=137, error=""):
    """Give the service's failed tasks this exit, and their containers this `State`. With None, they were removed."""
    with engine.changed:
        for task in engine.tasks_of(service):
            status = task["Status"]
            if status["State"] == "failed":
                status["ContainerStatus"]["ExitCode"] = exit_code
                status["Err"] = error or f"task: non-zero exit ({exit_code})"
                if exit_code == 0:
                    status |= {"State": "complete", "Err": ""}

        def answer(request):
            if state is not None and _asks_container(request, "json"):
                return 200, {"State": state, "Config": {"Healthcheck": {"Retries": 1}}}
            return None

        engine.intercept = answer


def limit_memory(engine, service, limit_bytes):
    with engine.changed:
        template = engine.find("services", service)["Spec"]["TaskTemplate"]
        for spec in (template, *(task["Spec"] for task in engine.tasks_of(service))):
            spec["Resources"] = {"Limits": {"MemoryBytes": limit_bytes}}


def inspections(engine):
    return Counter(request.path for request in engine.requests if _asks_container(request, "json"))


def report_usage(engine, cores=0.25, memory_bytes=16 * MIB):
    """Let each container use this much. Its samples are 4 s apart by the node's clock, whenever they are taken."""

    def answer(request):
        if not _asks_container(request, "stats"):
            return None
        seconds = 4 * samples(engine)[request.path.split("/")[2]]
        return 200, {
            "read": datetime.fromtimestamp(seconds, UTC).isoformat(),
            "cpu_stats": {"cpu_usage": {"total_usage": int((100 + seconds * cores) * 1e9)}},
            "memory_stats": {"usage": memory_bytes + MIB, "stats": {"inactive_file": MIB}},
            "pids_stats": {"current": 3},
        }

    engine.intercept = answer


def samples(engine):
    """Count the calls for usage, by container ID."""
    return Counter(request.path.split("/")[2] for request in engine.requests if _asks_container(request, "stats"))


def container_of(task):
    return task["Status"]["ContainerStatus"]["ContainerID"]


def _asks_container(request, subject):
    return request.path.startswith("/containers/") and request.path.endswith(f"/{subject}")
