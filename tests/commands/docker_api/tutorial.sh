# The steps of Docker's swarm tutorial, for a manager n1 and a worker n2 with the images box:1 and box:2.
# The arguments are the docker command. The output has no IDs or times, so that two runs can be compared.
set -euo pipefail
client=("$@")
docker() { command "${client[@]}" "$@"; }
tasks() { docker service ps --filter desired-state=running --format "$2" "$1" | sort; }
nodes() { docker node ls --format '{{.Hostname}} {{.Self}} {{.Status}} {{.Availability}} {{.ManagerStatus}}'; }
quick=(--quiet --stop-grace-period 0s --update-monitor 100ms --restart-delay 0s --network host)

echo "# deploy and inspect"
nodes
docker service create "${quick[@]}" --replicas 1 --name helloworld box:1 sh -c 'echo hello; exec sleep 1000' >/dev/null
docker service ls --format '{{.Name}} {{.Mode}} {{.Replicas}} {{.Image}}'
# docker 29 prints a network's ID where earlier versions print its name.
docker service inspect --pretty helloworld | grep -v '^ID:\|^ Init:' |
    sed "s,^Networks: $(docker service inspect --format '{{(index .Spec.TaskTemplate.Networks 0).Target}}' helloworld),Networks: host,"
docker service logs --raw helloworld

echo "# scale"
docker service scale helloworld=4 | grep 'scaled'
tasks helloworld '{{.Name}} {{.Image}} {{.DesiredState}}'
tasks helloworld '{{.Node}}'

echo "# delete"
docker service rm helloworld
docker service inspect helloworld 2>&1 || echo "exit code $?"

echo "# rolling update"
docker service create "${quick[@]}" --replicas 2 --name redis --update-delay 100ms box:1 sleep 1000 >/dev/null
docker service update --quiet --image box:2 redis | grep -x redis
docker service ps --format '{{.Name}} {{.Image}} {{.DesiredState}}' redis | sort
until docker service inspect --format '{{.UpdateStatus.State}}' redis | grep completed; do sleep 0.1; done

echo "# drain"
docker node update --availability drain n2
docker node inspect --pretty n2 | grep 'Hostname\|State\|Availability'
until [ "$(tasks redis '{{.Node}} {{.CurrentState}}' | grep -c 'n1 Running')" = 2 ]; do sleep 0.1; done
tasks redis '{{.Name}} {{.Node}}'
nodes
docker node update --availability active n2
docker service rm redis
