"""Stacks of real processes and containers, and exporting one to a real Docker swarm."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.docker_swarm.real_swarm import RealSwarm
from tests.support.ports import free_port
from tests.support.real_engine.container_engine import IMAGE, own_engine, why_unavailable
from tests.support.waiting import wait_for
from tests.system.cluster.real_cluster import RealCluster

pytestmark = [pytest.mark.cluster, pytest.mark.slow]
needs_engine = pytest.mark.skipif(bool(why_unavailable()), reason=why_unavailable())

PROCESSES = """
services:
  app:
    command: [sh, -c, 'cat $$SWARMTUI_SECRETS/token > $$SWARMTUI_VOLUME_DATA/seen; exec sleep 1000']
    secrets: [token]
    configs: [motd]
secrets: {token: {environment: TOKEN}}
configs: {motd: {content: hello}}
"""


def test_a_stack_survives_concurrent_deploys_and_a_secret_change_and_rm_keeps_its_volume(cluster: RealCluster):
    cluster.up(managers=3)
    (cluster.directory / "stack.yaml").write_text(PROCESSES)
    seen = cluster.data / "volumes" / "shop_data" / "seen"
    deploy = ("stack", "deploy", "-d", "-c", "stack.yaml", "shop")
    cluster.environment["TOKEN"] = "first"
    with ThreadPoolExecutor() as pool:
        said = "".join(pool.map(lambda _: cluster.run(*deploy).stdout, range(2)))
    assert sorted(said.splitlines()) == ["created config shop_motd", "created secret shop_token", "created shop_app"]
    wait_for(lambda: seen.exists() and seen.read_text() == "first", "the first value")
    cluster.environment["TOKEN"] = "second"
    assert cluster.run(*deploy).stdout == "updated secret shop_token\nupdated shop_app\n"
    cluster.run("kill", "-y", "leader")
    wait_for(lambda: seen.read_text() == "second", "the second value")
    cluster.run("stack", "rm", "shop")
    assert not cluster.ask(lambda client: client.records("service", "secret", "config")).records
    assert seen.exists()


MIXED = f"""
services:
  db:
    image: {IMAGE}
    command: [sh, -c, "echo db of $WHO > /data/index.html; exec httpd -f -h /data"]
    volumes: ["data:/data"]
    healthcheck: {{test: wget -q -O- http://127.0.0.1/}}
    stop_signal: SIGKILL
  api:
    command: [sh, -c, "mkdir $WHO; echo api at $$SWARMTUI_API_ADDR > $WHO/index.html;
      exec busybox httpd -f -h $WHO -p 127.0.0.1:$API"]
    ports: ["$API:$API"]
    healthcheck: {{tcp: true}}
  ask:
    image: {IMAGE}
    command: wget -q -O- http://db/ http://api:$API/
    depends_on: {{db: {{condition: service_healthy}}, api: {{condition: service_healthy}}}}
    deploy: {{mode: replicated-job, replicas: 3}}
"""


@pytest.mark.release
@needs_engine
def test_in_each_stack_short_names_lead_to_its_own_services(cluster: RealCluster):
    with own_engine() as engine:
        cluster.environment["DOCKER_HOST"] = engine.address
        cluster.up(managers=1)
        (cluster.directory / "stack.yaml").write_text(MIXED)
        for name in ("one", "two"):
            cluster.environment |= {"WHO": name, "API": (port := str(free_port()))}
            cluster.run("stack", "deploy", "-c", "stack.yaml", "--detach=false", name)
            heard = cluster.run("logs", f"{name}_ask").stdout
            assert heard.count(f"db of {name}") >= 3
            assert heard.count(f"api at 127.0.0.1:{port}") == 3
        cluster.run("stack", "rm", "one", "two")
        assert not engine.docker("network", "ls", "-q", "--filter", "label=swarmtui.cluster").stdout
        assert len(engine.docker("volume", "ls", "-q").stdout.split()) == 2
        cluster.run("down")


FOR_DOCKER = f"""
name: shop
x-swarmtui: {{managers: 3}}
x-box: &box {{image: "{IMAGE}", networks: [outside], volumes: ["./out:/out"], stop_grace_period: 0s}}
services:
  web:
    <<: *box
    command: [sh, -c, 'echo $$(cat /run/secrets/* /motd) $$ANSWER > /out/web$$SLOT; exec sleep 1000']
    environment: {{ANSWER: no, SLOT: "{{{{.Task.Slot}}}}"}}
    secrets: [key, {{source: token, mode: 0440, uid: 1}}]
    configs: [motd]
    scale: ${{COUNT:-2}}
    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
    develop: {{watch: [{{path: ., action: restart}}]}}
    x-swarmtui: {{command: serve}}
  migrate: {{<<: *box, command: touch /out/migrate, deploy: {{mode: global-job}}}}
  nightly: {{<<: *box, command: touch /out/nightly, x-swarmtui: {{schedule: "0 3 * * *"}}}}
  local: {{command: serve}}
  spare:
    image: {IMAGE}
    ports: ["22:22", {{target: 80, published: "8081", name: http}}, "127.0.0.1:5432:5432"]
    networks: [back]
    volumes: ["data:/data"]
    tmpfs: /scratch:size=1m
    mem_limit: 64MB
    cpus: 0.5
    restart: on-failure:3
    healthcheck: {{test: "true", interval: 1m30s, start_interval: 1s}}
    deploy: {{replicas: 0, update_config: {{order: start-first, max_failure_ratio: 0.5}}}}
networks: {{outside: {{external: true, name: host}}, back: {{driver: bridge}}}}
secrets: {{key: {{file: key.txt}}, token: {{environment: TOKEN}}}}
configs: {{motd: {{file: key.txt}}}}
"""


def test_dockers_own_swarm_runs_what_stack_config_prints(cluster: RealCluster, one_node_swarm: RealSwarm):
    """The network `host` is the engine's own network namespace."""
    out = cluster.directory / "out"
    out.mkdir()
    (cluster.directory / "key.txt").write_text("file\n")
    (cluster.directory / "compose.yaml").write_text(FOR_DOCKER)
    printed = cluster.run("stack", "config")
    assert "docker secret create token -" in printed.stderr
    deploy = ("stack", "deploy", "--detach=true", "--resolve-image", "never", "-c", "-", "shop")
    engine = one_node_swarm.nodes[0]
    assert engine.run(*deploy, stdin=FOR_DOCKER.encode()).returncode  # Docker rejects the original file
    engine.docker("secret", "create", "token", "-", stdin=b"variable\n")
    assert b"Ignoring" not in engine.run(*deploy, stdin=printed.stdout.encode()).stderr
    wanted = {"migrate": "", **dict.fromkeys(("web1", "web2"), "file variable file no\n")}
    wait_for(lambda: {path.name: path.read_text() for path in out.iterdir()} == wanted, "their work")
    engine.docker("service", "scale", "--detach", "shop_nightly=1")
    wait_for((out / "nightly").exists, "the job that had a schedule")
    spare = engine.inspect("service", "shop_spare")["Spec"]
    assert [port["PublishedPort"] for port in spare["EndpointSpec"]["Ports"]] == [22, 8081]
    assert spare["TaskTemplate"]["Resources"]["Limits"] == {"NanoCPUs": 500_000_000, "MemoryBytes": 64 * 2**20}
    assert spare["TaskTemplate"]["RestartPolicy"]["MaxAttempts"] == 3
