"""Finds the project's own programs that `up --wait` restarts for an edit (`edits.rule`)."""

from swarmtui.commands.cluster.query.views import TableSnapshot
from swarmtui.commands.framework.context import Context
from swarmtui.commands.local.apply.database_tasks import works_in_database
from swarmtui.commands.local.apply.inputs import ApplyRequest
from swarmtui.commands.local.edits.older_tasks import find_older_tasks
from swarmtui.commands.local.edits.rule import own_programs
from swarmtui.objects.health import is_paused


async def find_edited_programs(context: Context, request: ApplyRequest, tables: TableSnapshot) -> dict[str, str]:
    """Return why each service restarts, by its name."""
    own_names = own_programs(request.file)
    edits = {name: edit for name, edit in request.edits.items() if name in own_names}
    older_tasks = list(find_older_tasks(context.cluster, tables, edits, context.place.working_directory))
    if not older_tasks:
        return {}
    frozen_ids = (await context.cluster.host.report()).frozen_task_ids
    reasons = {}
    left_alone = set()
    for older in older_tasks:
        task = older.task
        reasons[task.service_name] = f"{older.file} has changed since it started"
        # A paused task may be under a debugger. A restart is for the whole service, so its other replicas stay too.
        if is_paused(task) or task.id in frozen_ids or await works_in_database(context.place, task):
            left_alone.add(task.service_name)
    return {name: reason for name, reason in reasons.items() if name not in left_alone}
