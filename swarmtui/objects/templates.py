"""Validates and expands templates such as `{{.Task.Slot}}` in a service's command and environment.

The fields are Docker's (swarmkit template/context.go), plus `Task.Port`. Also supported are `index` for labels, `{{add
4999 .Task.Slot}}`, `{{"{{"}}` for literal braces, and `{{.Volume "data"}}` for a named volume's directory. Templates
are validated when a spec is submitted, and expanded by the agent when it prepares a task.
"""

import re
from collections.abc import Callable

import attrs

from swarmtui.objects.health import CheckKind
from swarmtui.objects.specs import HOSTNAME_LABEL, ContainerSpec, ServiceSpec
from swarmtui.parsing.suggestions import LOOSELY_SIMILAR, did_you_mean

TEMPLATE_FIELDS = (
    "Service.ID",
    "Service.Name",
    "Service.Labels",
    "Node.ID",
    "Node.Hostname",
    "Node.Platform.OS",
    "Node.Platform.Architecture",
    "Task.ID",
    "Task.Name",
    "Task.Slot",
    "Task.Port",
)
"""The fields that a template may use. `Service.Labels` needs a label name: `{{index .Service.Labels "tier"}}`."""

VOLUME_VARIABLE_PREFIX = "SWARMTUI_VOLUME_"
VOLUMES_DIRECTORY = "volumes"
"""The subdirectory of the cluster's directory that holds the named volumes of processes."""

_FIELD = re.compile(r"\{\{-?\s*\.([A-Za-z.]*)\s*-?\}\}")
_INDEX = re.compile(r'\{\{-?\s*index\s+\.Service\.Labels\s+"([^"]*)"\s*-?\}\}')
_SUM = re.compile(r"\{\{-?\s*add\s+(\d{1,9})\s+\.Task\.Slot\s*-?\}\}")
_VOLUME = re.compile(r'\{\{-?\s*\.Volume\s+"([A-Za-z0-9][A-Za-z0-9_.-]{0,62})"\s*-?\}\}')
_GO_ACTION = re.compile(r"\{\{-?\s*(?:(?:if|range|with|print(?:f|ln)?|join|len|slice|eq|ne|and|or|not)\s|\$|.*\|)")
_BRACES = '{{"{{"}}'  # the template that expands to a literal `{{`
_ANY = re.compile(r"\{\{.*?(?:\}\}|$)", re.DOTALL)  # any template, even one that is not closed
_INNERMOST = re.compile(re.escape(_BRACES) + r"|\{\{(?:[^{}]*\}\})?")


def check_template(text: str, *, may_be_secret: bool = False) -> None:
    """Raise ValueError for the first invalid template in `text`. With `may_be_secret`, the error does not quote it."""
    for template in _ANY.findall(text):
        if _VOLUME.fullmatch(template) or _INDEX.fullmatch(template) or _SUM.fullmatch(template) or template == _BRACES:
            continue
        if not template.endswith("}}"):
            raise ValueError("template is missing its closing }}, as in {{.Task.Slot}}")
        shown = "{{...}}" if may_be_secret else template
        field = _FIELD.fullmatch(template)
        if field is not None and field[1] == "Service.Labels":
            raise ValueError('template {{.Service.Labels}} needs a label name; use {{index .Service.Labels "NAME"}}')
        if ".Service.Labels" in template:
            raise ValueError(f'unknown template {shown}; use {{{{index .Service.Labels "NAME"}}}}')
        if _GO_ACTION.match(template):
            raise ValueError(
                f"unsupported template {shown}: Go's conditions, functions and pipelines are not available; "
                "put a field such as {{.Task.Slot}} in a variable, and compute the value in the command"
            )
        if field is None or field[1] not in TEMPLATE_FIELDS:
            suggestion = did_you_mean(
                field[1] if field else template, TEMPLATE_FIELDS, lambda name: "{{." + name + "}}", LOOSELY_SIMILAR
            )
            hint = f"{suggestion} " if suggestion else ""
            fields = ", ".join("." + name for name in TEMPLATE_FIELDS)
            raise ValueError(f"unknown template {shown}; {hint}valid: {fields}")


def volumes_in(text: str) -> list[str]:
    """Return the names of the volumes that `text` mentions as `{{.Volume "NAME"}}`."""
    return _VOLUME.findall(text) if "{{" in text else []


def labels_for_templates(spec: ServiceSpec) -> dict[str, str]:
    """Return those of the service's labels that its templates name. Every task stores a copy of them."""
    if not spec.labels:
        return {}
    program = spec.task_template.container_spec
    texts = [*program.command, *program.args, *program.env, program.dir]
    if program.healthcheck:
        texts += program.healthcheck.test
    texts += [mount.source for mount in program.mounts]
    texts += [program.labels.get(HOSTNAME_LABEL, ""), program.engine_options.get("Hostname", "")]
    names = (name for text in texts for name in _INDEX.findall(text))
    return {name: spec.labels[name] for name in names if name in spec.labels}


def fill_template(
    text: str, field: Callable[[str], str], label: Callable[[str], str], volume: Callable[[str], str] = str
) -> str:
    """Expand the templates in `text`, using callbacks such as `field("Task.Slot")` and `label("tier")`."""
    if "{{" not in text:
        return text
    return _ANY.sub(lambda match: _expand_one(match[0], field, label, volume), text)


def _expand_one(
    template: str, field: Callable[[str], str], label: Callable[[str], str], volume: Callable[[str], str]
) -> str:
    if template == _BRACES:
        return "{{"
    if match := _VOLUME.fullmatch(template):
        return volume(match[1])
    if match := _INDEX.fullmatch(template):
        return label(match[1])
    if match := _SUM.fullmatch(template):
        slot = field("Task.Slot")
        slot_number = int(slot) if slot.isdecimal() else 1  # A global task's slot is a node ID.
        return str(int(match[1]) + slot_number)
    match = _FIELD.fullmatch(template)
    return field(match[1]) if match else template


def check_variable(entry: str) -> None:
    """Raise ValueError for the first invalid template in a `NAME=value`. The error has no part of the value."""
    name, _, value = entry.partition("=")
    try:
        check_template(value, may_be_secret=True)
    except ValueError as error:
        raise ValueError(f"in the variable {name}: {error}") from None


def as_template(text: str) -> str:
    """Return `text` unchanged if its templates are valid, or else with its braces escaped."""
    try:
        check_template(text)
    except ValueError:
        return as_plain_text(text)
    return text


def escape_unknown_templates(text: str) -> str:
    """Keep the templates that swarmtui knows, and escape all other braces, which are meant for the program."""
    return _INNERMOST.sub(lambda match: as_template(match[0]), text)


def as_plain_text(text: str) -> str:
    """Escape `text` so that expanding it as a template gives `text` again."""
    return text.replace("{{", _BRACES)


def with_plain_braces(text: str) -> str:
    """Reverse `as_plain_text`."""
    return text.replace(_BRACES, "{{")


def with_command_texts(program: ContainerSpec, convert: Callable[[str], str]) -> ContainerSpec:
    """Convert the texts in which swarmtui expands templates and Docker does not."""
    check = program.healthcheck
    if check is not None and check.test[:1] in ((CheckKind.COMMAND,), (CheckKind.SHELL,)):
        check = attrs.evolve(check, test=(check.test[0], *map(convert, check.test[1:])))
    command = tuple(map(convert, program.command))
    args = tuple(map(convert, program.args))
    return attrs.evolve(program, command=command, args=args, dir=convert(program.dir), healthcheck=check)
