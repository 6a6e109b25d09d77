"""Follows each test that uses the fixture: fails it if a fault missed, extends its report, and resets the cluster."""

import tomllib
from collections.abc import Generator
from contextlib import suppress

import attrs
import pytest

from swarmtui.client import BlockingCluster, ClientError, StartFailed
from swarmtui.commands.framework.options.compose import parse_seconds
from swarmtui.datadir.old_port_uses import OldPortUse
from swarmtui.pytest_plugin.clusters import Clusters, RunningCluster, Settings
from swarmtui.pytest_plugin.report import describe_misses, real_time, report_sections
from swarmtui.pytest_plugin.reset import heal_quietly

ACCEPT_MISSES = "ignore::swarmtui.client.FaultMissedWarning"


@attrs.define
class _Test:
    """The state of the current test. `earlier_fault_count` counts the network faults that earlier tests injected."""

    running: RunningCluster
    began: float
    earlier_fault_count: int
    has_body_ended: bool = False
    has_failed_subtest: bool = False
    is_failed_by_plugin: bool = False  # the body passed, but a fault missed or a task used an old port
    is_reset: bool = False  # the cluster was reset, and another test may use it
    reset_error: str = ""
    port_uses: list[OldPortUse] = attrs.Factory(list)

    def read_port_uses(self) -> list[OldPortUse]:
        """Return all uses of replaced ports during this test so far."""
        self.port_uses += self.running.port_uses.take()
        return self.port_uses

    def end_body(self) -> str:
        """Note that the test's function has ended, and return why the uses of replaced ports fail it, or ""."""
        self.has_body_ended = True
        self.running.allowed_uses.check_ports()
        return self.running.old_port_check.why_test_fails(self.read_port_uses(), self.running.cluster.directory)


class FixtureHooks:
    """Registered when a test first asks for the fixture, so that other runs are not affected."""

    def __init__(self, config: pytest.Config) -> None:
        self._settings = _read_settings(config)
        self._clusters = Clusters(self._settings)
        self._test: _Test | None = None

    def begin_test(self, item: pytest.Item) -> BlockingCluster:
        marker = item.get_closest_marker("swarmtui_fresh")
        try:
            running = self._clusters.fresh(marker.args, marker.kwargs) if marker else self._clusters.shared()
        except StartFailed as error:
            raise pytest.fail.Exception(f"the cluster did not start: {error}", pytrace=False) from None
        self._test = _Test(running, real_time(), len(running.cluster.host.faults()))
        return running.cluster

    def end_test(self) -> None:
        test, self._test = self._test, None
        assert test is not None
        if not (test.is_reset and test.running.is_shared):
            self._clusters.remove()
        if test.reset_error and test.running.is_shared:
            pytest.fail(f"the cluster did not recover from this test: {test.reset_error}", pytrace=False)

    def close(self) -> None:
        self._clusters.close()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        result = yield from self._call_and_check_ports()
        if self._test is None or _accepts_misses(item):
            return result
        if misses := _find_misses(self._test):
            self._test.is_failed_by_plugin = True
            advice = f'if that is intended, add @pytest.mark.filterwarnings("{ACCEPT_MISSES}")'
            lines = ["a fault missed, so the test may have passed without it:", *misses, advice]
            pytest.fail("\n".join(lines), pytrace=False)
        return result

    def _call_and_check_ports(self) -> Generator[None, object, object]:
        """Run the test, and fail it if one of its tasks has used a port that was replaced."""
        try:
            result = yield
        finally:
            problem = self._test.end_body() if self._test is not None else ""
        if problem and self._test is not None:
            self._test.is_failed_by_plugin = True
            pytest.fail(problem, pytrace=False)
        return result

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        test = self._test
        if test is None:
            return report
        if report.when == "call" and test.is_failed_by_plugin and hasattr(report, "wasxfail"):
            report.outcome = "failed"  # the test's body passed, so this is not the failure that xfail expects
            del report.wasxfail
        # A subtest is reported while its test still runs. pytest fails that test for it only after this hook.
        is_subtest = report.when == "call" and not test.has_body_ended
        if is_subtest and report.failed:
            test.has_failed_subtest = True
        will_fail = report.when == "call" and not is_subtest and test.has_failed_subtest
        if report.failed or will_fail:
            if test.running.notes:
                report.sections.append(("swarmtui start", "\n".join(test.running.notes)))
            if port_uses := test.read_port_uses():
                report.sections.append(("swarmtui refusals", "\n".join(map(str, port_uses))))
            cluster = test.running.cluster
            report.sections.extend(
                report_sections(cluster, test.began, test.earlier_fault_count, is_over=not is_subtest)
            )
        return report

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self) -> Generator[None, object, object]:
        """Reset before the test's other fixtures end, because they may need the services to clean up."""
        try:
            if (test := self._test) is not None:
                _reset(test)
        finally:
            result = yield
        return result


def _accepts_misses(item: pytest.Item) -> bool:
    """Whether the test has a marker that ignores FaultMissedWarning by name. A general filter cannot hide a miss."""
    return any(ACCEPT_MISSES in marker.args for marker in item.iter_markers("filterwarnings"))


def _find_misses(test: _Test) -> list[str]:
    """End the active faults, and return a line for each kind of traffic that one of the test's faults has missed."""
    host = test.running.cluster.host
    # A fault is known to have affected nothing only once it has ended.
    if any(fault.ended is None for fault in host.faults()):
        heal_quietly(test.running.cluster)
    return describe_misses(host.faults()[test.earlier_fault_count :])


def _reset(test: _Test) -> None:
    try:
        test.is_reset = test.running.resetter.reset()
    except ClientError as error:
        test.reset_error = str(error)
    with suppress(ClientError):
        if test.running.cluster.host.faults()[test.earlier_fault_count :]:
            # A fault whose time limit has passed causes its warning only at a later call. Trigger it now, silently, so
            # that a later test does not get it.
            heal_quietly(test.running.cluster)


def _read_accepted_ports(config: pytest.Config) -> list[object]:
    try:
        ports = config.getini("swarmtui_accept_ports")
    except TypeError, pytest.UsageError:
        # In its own table, pytest 9 keeps TOML's types, and rejects numbers where a setting is a list of strings. No
        # type of setting accepts a list of numbers, so read the file directly.
        assert config.inipath is not None
        document = tomllib.loads(config.inipath.read_text(encoding="utf-8"))
        ports = document.get("tool", document)["pytest"]["swarmtui_accept_ports"]
    return ports if isinstance(ports, list) else [ports]


def _read_strict(config: pytest.Config) -> bool:
    try:
        return bool(config.getini("swarmtui_strict"))
    except TypeError, ValueError, pytest.UsageError:
        raise pytest.fail.Exception("swarmtui_strict must be true or false", pytrace=False) from None


def _read_timeout(config: pytest.Config) -> float | None:
    failure = pytest.fail.Exception('swarmtui_timeout must be a positive duration, such as "2m"', pytrace=False)
    try:
        text = config.getini("swarmtui_timeout")
        timeout_s = parse_seconds(text) if text else None
    except TypeError, ValueError, pytest.UsageError:
        raise failure from None
    if timeout_s is not None and timeout_s <= 0:
        raise failure
    return timeout_s


def _read_settings(config: pytest.Config) -> Settings:
    ports = [str(port) for port in _read_accepted_ports(config)]
    if invalid := [port for port in ports if not port.isdecimal()]:
        pytest.fail(f"swarmtui_accept_ports must list port numbers, not {invalid[0]!r}", pytrace=False)
    return Settings(
        directory=config.rootpath,
        files=config.getini("swarmtui_files"),
        accepted_ports=frozenset(map(int, ports)),
        is_strict=_read_strict(config),
        timeout_s=_read_timeout(config),
        file_name=config.inipath.name if config.inipath else "",
        is_xdist_worker=hasattr(config, "workerinput"),  # set by pytest-xdist
    )
