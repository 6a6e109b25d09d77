"""Service specs with values on both sides of each of Docker's rules, for comparing our validation with a real swarm.

Two known differences are left out. We refuse the template `{{.}}`, which Docker expands to a dump of all fields. We
accept the image `A/b`, as current engines do and 20.10 does not.
"""

import random
from collections.abc import Iterator

MIB, MS = 1024 * 1024, 10**6
TASK, CONTAINER = "TaskTemplate", "TaskTemplate.ContainerSpec"
TEMPLATES = (
    *("plain", "}}", "{{", "{{}}", "{{.Node.Name}}", "{{.Node.Hostname}}", "{{ .Task.Slot }}-{{.Service.Name}}"),
    *("{{.Task.Port}}", "{{.node.id}}", "{{.Node}}", "{{.Node.Platform.OS}}", "{{.Node.ID.More}}"),
    *('{{index .Service.Labels "a"}}', "{{.Service.Labels.a}}", "{{.Service.Labels}}", '{{"{{"}}', "{{name}}"),
    *('{{if eq .Task.Slot "1"}}a{{else}}b{{end}}', "{{if .Task.Slot}}a", "{{end}}", '{{join "-" .Node.ID "x"}}'),
    *('{{env "A"}}', '{{.Task.Slot | printf "%s"}}', "{{- .Task.ID -}}", "{{/* a */}}", "{{add 1 .Task.Slot}}"),
)
IMAGES = (
    *("", "box", "Box", "box:V1", "box:", ":1", "box:-1", "box:1:2", "a/b/c", "a//b", "a/B", "a_b/c", "a b"),
    *("a__b", "a___b", "a--b", "a.-b", "a-", "_a", "a.b:5000/c:1", "a.b:x/c", "a_b.c/d", "-a.b/c", "localhost/a"),
    *("http://a.b/c", "a.b/", "é", "a" * 64, "g" * 64, "a.b/" + "c" * 200, "a.b/" + "c" * 256),
    *(f"box:{'t' * 128}", f"box:{'t' * 129}", f"box@sha256:{'a' * 64}", f"box:1@sha256:{'a' * 63}"),
    *(f"box@sha256:{'A' * 64}", f"box@md5:{'a' * 32}", f"box@sha512:{'a' * 128}", f"sha256:{'a' * 64}"),
)
CONSTRAINTS = (
    *("node.role == manager", "node.role = manager", "node.role", "NODE.HOSTNAME==N2", "node.role===manager", ""),
    *("node.labels.a != b", "node.labels.a ==", "== a", "a == b", "ab == c", "_a == b", "1a == b", "a b == c"),
    *("node.labels.a/b == c", "node.labels.a == 'b'", 'node.labels.a == "b"', "node.labels.a == b,c", "ab == b@c"),
    *("ab == é", "ab == c d", "ab != c == d", "ab == [a-z]*|(b)?/^$\\+:", " ab  !=  c ", "ab <> c", "ab == c=d"),
)
DURATIONS = (-1, 0, 1, MS - 1, MS)


def _port(published, **fields):
    return {"PublishedPort": published, "TargetPort": 80, **fields}


def _mount(target, **fields):
    return {"Type": "volume", "Source": "data", "Target": target, **fields}


def _references(kind, id):
    """Lists of references to the secret or config that is named like its kind."""
    one = {f"{kind}ID": id, f"{kind}Name": kind.lower()}
    for targets in (["a"], ["a", "b"], ["a", "a"], [""]):
        yield [one | {"File": {"Name": target, "UID": "0", "GID": "0"}} for target in targets]


def values_by_path(secret_id: str, config_id: str) -> dict[str, list]:
    values = {
        "Name": ["a", "a.b", "a_b", "a__-b", "_a", "a-", "A1", "a b", "é", "n" * 63, "n" * 64],
        "Mode": [{"Global": {}}, {"GlobalJob": {}}, {"ReplicatedJob": {}}, {"Global": {}, "Replicated": {}}, {}],
        "EndpointSpec.Mode": ["", "vip", "dnsrr", "VIP", "other"],
        "EndpointSpec.Ports": [
            *([_port(0)], [_port(0), _port(0)], [_port(81)], [_port(81), _port(81, Protocol="tcp")]),
            *([_port(81), _port(81, Protocol="udp")], [_port(81, PublishMode="host")], [_port(70000)]),
            [_port(81, PublishMode="host"), _port(81, PublishMode="host")],
        ],
        f"{TASK}.RestartPolicy.Condition": ["", "none", "on-failure", "any", "always", "ANY"],
        f"{TASK}.RestartPolicy.Delay": DURATIONS,
        f"{TASK}.RestartPolicy.Window": DURATIONS,
        f"{TASK}.Placement.Constraints": [[text] for text in CONSTRAINTS],
        f"{TASK}.Placement.Preferences": [[{"Spread": {"SpreadDescriptor": text}}] for text in ("", "zone")],
        f"{CONTAINER}.Image": IMAGES,
        f"{CONTAINER}.Hostname": TEMPLATES,
        f"{CONTAINER}.Args": [["{{"]],
        f"{CONTAINER}.Env": [["{{"], ["{{=a"], *([f"A={text}"] for text in TEMPLATES)],
        f"{CONTAINER}.Healthcheck.Retries": [-1, 0, 3],
        f"{CONTAINER}.Secrets": list(_references("Secret", secret_id)),
        f"{CONTAINER}.Configs": list(_references("Config", config_id)),
        f"{CONTAINER}.Privileges.CredentialSpec": [{"File": "a"}, {"File": ""}, {"File": "a", "Registry": "b"}],
        f"{CONTAINER}.Mounts": [
            *([_mount("/a"), _mount("/a")], [_mount("/a"), _mount("/a/")], [_mount("a")], [_mount("")]),
            *([_mount("/a", Type=word)] for word in ("", "bind", "TMPFS", "nfs", "image")),
            *([_mount("/a", BindOptions={"Propagation": word})] for word in ("", "rslave", "SHARED", "z")),
            *([_mount("/a", Source=text)] for text in TEMPLATES[:8]),
            *([_mount(f"/{text}")] for text in TEMPLATES[:8]),
            *([_mount("/a", VolumeOptions={"Labels": {"a": text}})] for text in TEMPLATES[:8]),
            *([_mount("/a", VolumeOptions={"DriverConfig": {"Options": {"o": text}}})] for text in TEMPLATES[:8]),
        ],
    }
    for name in ("Interval", "Timeout", "StartPeriod"):
        values[f"{CONTAINER}.Healthcheck.{name}"] = DURATIONS
    for group in ("Limits", "Reservations"):
        values[f"{TASK}.Resources.{group}.NanoCPUs"] = [-1, 0, 10**6 - 1, 10**6]
        values[f"{TASK}.Resources.{group}.MemoryBytes"] = [-1, 0, 512, 4 * MIB - 1, 4 * MIB]
    for name in ("UpdateConfig", "RollbackConfig"):
        values[f"{name}.Delay"] = values[f"{name}.Monitor"] = DURATIONS
        values[f"{name}.MaxFailureRatio"] = [-0.1, 0, 0.5, 1, 25]
        values[f"{name}.FailureAction"] = ["", "pause", "continue", "rollback", "Pause", "stop"]
        values[f"{name}.Order"] = ["", "stop-first", "start-first", "start_first"]
    return values


def spec_with(changes: dict) -> dict:
    spec = {"Mode": {"Replicated": {"Replicas": 0}}, TASK: {"ContainerSpec": {"Image": "box"}}}
    for path, value in changes.items():
        *parents, name = path.split(".")
        owner = spec
        for parent in parents:
            owner = owner.setdefault(parent, {})
        owner[name] = value
    return spec


def generated_specs(values: dict[str, list], combinations: int) -> Iterator[dict]:
    """Yield a spec for each value, then each pair of the fields that one rule reads together, then random triples."""
    yield from (spec_with({path: value}) for path in values for value in values[path])
    for first, second in (("EndpointSpec.Mode", "EndpointSpec.Ports"), ("Mode", "UpdateConfig.Order")):
        yield from (spec_with({first: one, second: other}) for one in values[first] for other in values[second])
    chance = random.Random(0)
    for _ in range(combinations):
        yield spec_with({path: chance.choice(values[path]) for path in chance.sample(sorted(values), 3)})
