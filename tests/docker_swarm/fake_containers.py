"""The ended containers of a fake engine's tasks."""

from collections import Counter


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
            if state is not None and request.path.startswith("/containers/"):
                return 200, {"State": state, "Config": {"Healthcheck": {"Retries": 1}}}
            return None

        engine.intercept = answer


def limit_memory(engine, service, limit_bytes):
    with engine.changed:
        template = engine.find("services", service)["Spec"]["TaskTemplate"]
        for spec in (template, *(task["Spec"] for task in engine.tasks_of(service))):
            spec["Resources"] = {"Limits": {"MemoryBytes": limit_bytes}}


def inspections(engine):
    return Counter(request.path for request in engine.requests if request.path.startswith("/containers/"))
