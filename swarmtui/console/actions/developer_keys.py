"""Handles the keys for services and their output, and the keys from `keys.toml`."""

from collections.abc import Callable
from string import Template

from swarmtui.console.actions.context import KeyContext
from swarmtui.console.actions.dispatch import CommandDispatcher
from swarmtui.console.actions.programs import open_in_browser, run_on_terminal
from swarmtui.console.keys.commands import Invocation, KeyTarget, target_argument
from swarmtui.console.keys.remedies import service_to_roll_back
from swarmtui.console.keys.table import KEY_BY_ID
from swarmtui.console.keys.user_keys import CustomKey
from swarmtui.console.layouts import OUTPUT, ScreenLayout, remember_layout
from swarmtui.console.model.cluster_snapshot import ClusterSnapshot
from swarmtui.console.model.services import ServiceRow
from swarmtui.console.output_follower import last_exited_task
from swarmtui.console.panes.base.stream_pane import StreamPane
from swarmtui.console.terminal.clipboard import copy_text

HINT_SECONDS = 30.0
SHELL = ("sh", "-c", 'exec "${SHELL:-$(command -v bash || echo sh)}"')  # fall back to bash or sh if $SHELL is unset


def target_variables(target: KeyTarget | None, snapshot: ClusterSnapshot) -> dict[str, str]:
    """Return the variables, such as $NAME and $PID, that keys in `keys.toml` can use for this target."""
    if target is None:
        return {}
    variables: dict[str, object] = {}
    if target.kind == "node":
        if node := snapshot.node(target.name):
            variables = {"NAME": node.name, "NODE": node.name}
            if node.condition.is_responding:
                variables["PID"] = node.pid
    elif target.kind == "task":
        if task := snapshot.task(target.id):
            variables = {"NAME": task.name, "SERVICE": task.service, "NODE": task.node}
            if task.is_running:
                variables |= {"PID": task.pid, "ADDRESS": task.address}
    elif target.kind == "service":
        service = snapshot.service(target.name)
        if service is not None:
            variables = {"NAME": service.name, "SERVICE": service.name, "ADDRESS": service.address}
    return {name: str(value) for name, value in variables.items() if value}


class DeveloperKeys:
    """The developer keys. `handlers` maps each `dev_key('NAME')` action in the key table to its method."""

    def __init__(
        self,
        context: KeyContext,
        dispatcher: CommandDispatcher,
        *,
        prompt: Callable[[str], None],
        run_typed: Callable[[list[str]], None],
        show_output: Callable[[KeyTarget], None],
    ) -> None:
        self._context = context
        self._app = context.app
        self._screen = context.screen
        self._state = context.state
        self._dispatcher = dispatcher
        self._prompt = prompt
        self._run_typed = run_typed
        self._show_output = show_output
        self.handlers: dict[str, Callable[[], None]] = {
            "deploy": self.deploy,
            "rollback": self.rollback,
            "scale": self.prompt_for_replicas,
            "shell": self.open_shell,
            "attach": self.attach,
            "clear": self.clear_output,
            "as_in_k9s": self.scale_shell_or_follow,
            "restart_hint": self.show_restart_hint,
            "heal_hint": self.show_heal_hint,
            "browse": self.open_service_url,
            "previous": self.show_last_exited_output,
            "wrap": self.toggle_wrap,
            "raw": self.toggle_json,
            "follow": self.toggle_follow,
            "full_screen": self._screen.next_full_screen,
            "layout": self.switch_layout,
        }

    def _target_variables(self) -> dict[str, str]:
        return target_variables(self._screen.target, self._state.live_snapshot())

    def _selected_service(self) -> ServiceRow | None:
        """Return the selected service or the selected task's service. Notify the user if there is none."""
        service = self._state.live_snapshot().service(self._target_variables().get("SERVICE", ""))
        if service is None:
            self._app.notify("select a service or task first (pane 2 or 3)")
        return service

    # ----------------------------------------------------------------------------------------------------- changes

    def deploy(self) -> None:
        self._dispatcher.submit(Invocation(("up",)))

    def rollback(self) -> None:
        service = service_to_roll_back(self._state.live_snapshot(), self._screen.target) or self._selected_service()
        if service is not None:
            self._dispatcher.submit(Invocation(("service", "rollback", service.name)))

    def prompt_for_replicas(self) -> None:
        if self._dispatcher.refuse_if_read_only("scale"):
            return
        service = self._selected_service()
        if service is None:
            return
        if service.mode.startswith("global"):
            self._app.notify(f"{service.name} is global: it has one task on every node")
        else:
            self._prompt(f"scale {service.name}=")

    def open_shell(self) -> None:
        target = self._screen.target
        snapshot = self._state.live_snapshot()
        if not self._selected_service() or target is None:
            return
        argument = target_argument(target, snapshot)
        tasks = (task for task in snapshot.tasks if task.id == target.id or task.service == target.name)
        alive = [task for task in tasks if task.is_alive]
        if not snapshot.capabilities.is_local and (self._state.read_only or not (argument and alive)):
            hints = (
                f"a shell needs --write; or on {task.node}, run: docker exec -it $(docker ps -qf name={task.id}) sh"
                for task in alive
            )
            self._app.notify(next(hints, f"{target.name} is not running"), timeout=HINT_SECONDS)
        elif argument and alive:
            self._dispatcher.submit(Invocation(("exec", argument, "--", *SHELL), shown=f"exec {argument} -- $SHELL"))
        else:
            service = self._target_variables()["SERVICE"]
            self._app.notify(f"{target.name} is not running; :run {service} sh opens a shell with its environment")

    def attach(self) -> None:
        target = self._screen.target
        snapshot = self._state.live_snapshot()
        service = self._selected_service()
        if service is None or target is None:
            return
        if not any(task.is_alive for task in snapshot.tasks_by_service[service.name]):
            self._app.notify(f"{service.name} is not running" + self._context.hint("target.restart", "; {} starts it"))
        elif argument := target_argument(target, snapshot):
            self._dispatcher.submit(Invocation(("attach", argument)))

    def scale_shell_or_follow(self) -> None:
        """Do what `s` does in k9s, which depends on the pane and the selection."""
        current_pane = self._screen.current_pane
        is_task_on_card = current_pane is self._screen.nodes and bool(self._screen.nodes.chosen_task)
        if isinstance(current_pane, StreamPane):
            self.toggle_follow()
        elif current_pane is self._screen.task_list or is_task_on_card:
            self.open_shell()
        else:
            self.prompt_for_replicas()

    def show_restart_hint(self) -> None:
        self._say_which_key("target.restart", "restarts it", ":restart and its name")

    def show_heal_hint(self) -> None:
        self._say_which_key("fault.heal", "heals all faults", ":heal")

    def _say_which_key(self, key_id: str, effect: str, command: str) -> None:
        key = self._context.hint.shown[key_id]
        if not key:
            self._app.notify(f"no key {effect}: type {command}")
        elif key == KEY_BY_ID[key_id].shown:
            self._app.notify(f"{key} {effect}: keys that change something are upper case, so hold Shift")
        else:
            self._app.notify(f"{key} {effect}")

    async def run_custom_key(self, key: CustomKey) -> None:
        variables = self._target_variables()
        if missing := [name for name in key.variables if name not in variables]:
            self._app.notify(f"{key.shown} needs ${missing[0]}: select something that has one")
        elif key.built_in is not None:
            await self._app.run_action(key.built_in.action)
        elif key.command:
            self._run_typed([Template(word).safe_substitute(variables) for word in key.command])
        elif key.shell and not self._state.model.capabilities.is_local:
            self._app.notify("custom shell keys are not available on a Docker swarm")
        elif key.shell and not self._dispatcher.refuse_if_read_only(key.shown) and self._state.directory is not None:
            variables["SWARMTUI_CLUSTER"] = str(self._state.directory.parent)
            self._app.run_worker(run_on_terminal(self._context, f"$ {key.shell}", ["sh", "-c", key.shell], variables))

    # -------------------------------------------------------------------------------------------------------- view

    def open_service_url(self) -> None:
        if not (service := self._selected_service()):
            return
        if address := self._target_variables().get("ADDRESS") or service.address:
            self._app.run_worker(self._open_or_copy_url(f"http://{address}/"))
        else:
            self._app.notify(f"{service.name} has no published port")

    async def _open_or_copy_url(self, url: str) -> None:
        if await open_in_browser(url):
            self._app.notify(f"opened {url} in the browser")
        else:
            await copy_text(self._app, url, url, "no browser found: ")

    def show_last_exited_output(self) -> None:
        target = self._screen.target
        if target is None:
            self._app.notify(self._screen.why_no_target)
        elif task := last_exited_task(target, self._state.live_snapshot()):
            self._show_output(KeyTarget("task", task.name, task.id))
        else:
            self._app.notify(f"{target.name} has no previous attempt")

    def clear_output(self) -> None:
        if not self._screen.output_view.display:
            self._app.notify("no output is shown" + self._context.hint("view.output", "; {} shows it"))
            return
        self._state.drain_buffer()
        self._state.model.output.clear()
        self._state.travel.unfreeze_output(self._state.model.output)
        self._screen.output_view.follow(True)

    def toggle_wrap(self) -> None:
        if not self._screen.output_view.display:
            self._screen.show_pane(OUTPUT)
        self._screen.output_view.toggle_wrap()

    def toggle_json(self) -> None:
        """Unlike `toggle_wrap`, never open the pane, because this key may be a repeated answer to a question."""
        if self._screen.output_view.display:
            self._screen.output_view.toggle_json()

    def toggle_follow(self) -> None:
        current_pane = self._screen.current_pane
        pane = current_pane if isinstance(current_pane, StreamPane) else self._screen.output_view
        pane.follow(not pane.following)

    def switch_layout(self) -> None:
        with_nodes = ScreenLayout.SWARM if self._screen.is_swarm else ScreenLayout.RAFT
        layout = with_nodes if self._screen.navigation.layout is ScreenLayout.SERVICES else ScreenLayout.SERVICES
        self._screen.use_layout(layout)
        if self._state.directory is not None and not self._state.read_only:
            remember_layout(layout, self._state.directory)
