"""No credential of a spec is shown, wherever the spec holds it and however Docker quotes it."""

import copy
import json
import re

import pytest

from swarmtui.docker_swarm.redaction import redacted, redacted_error
from swarmtui.docker_swarm.spec_diff import changed_fields

SECRET = "Zebra4711Key"


def container(**fields):
    return {"ContainerSpec": {"Image": "box:1", **fields}}


def volume(**options):
    return container(Mounts=[{"Target": "/data", "VolumeOptions": {"DriverConfig": {"Options": options}}}])


TEMPLATES = {
    "variable": container(Env=[f"ANY={SECRET}"]),
    "variable in a command": container(Env=[f"DB_PASSWORD={SECRET}"], Args=["connect", f"-W{SECRET}"]),
    "option": container(Args=["serve", f"--db-password=two {SECRET}"]),
    "option and word": container(Command=["redis-server", "--requirepass", f"two {SECRET}"]),
    "shell": container(Args=["sh", "-c", f"PGPASSWORD='two {SECRET}' psql"]),
    "option in a shell": container(Args=["sh", "-c", f"exec agent --api-key {SECRET} --quiet"]),
    "url": container(Args=[f"postgres://app:a@{SECRET}@db/shop"]),
    "url with a slash": container(Args=[f"amqp://app:{SECRET}@queue", f"amqp://app:a/b{SECRET}x@queue"]),
    "token as user": container(Args=["git", "clone", f"https://{SECRET}@example.com/app"]),
    "address of Go's MySQL driver": container(Args=["--dsn", f"app:a@{SECRET}@tcp(db:3306)/shop"]),
    "the same with a socket": container(Args=[f"--dsn=app:{SECRET}@unix(/run/db)/shop"]),
    "key base": container(Args=[f"--secret-key-base={SECRET}"]),
    "query": container(Args=[f"https://example.com/hook?id=1&access_token={SECRET}"]),
    "json": container(Args=[f'{{"user": "app", "password": "{SECRET}"}}']),
    "escaped json": container(Args=["sh", "-c", f'echo "{{\\"password\\": \\"{SECRET}\\"}}"']),
    "escaped quotes": container(Args=["sh", "-c", f'echo "PASSWORD=\\"two {SECRET}\\""']),
    "python": container(Args=["python", "-c", f"connect({{'password': '{SECRET}'}})"]),
    "yaml": container(Args=["sh", "-c", f'echo "password: {SECRET}" > /c.yml; serve']),
    "yaml with words": container(Args=["--config", f"user: app\napi_key: two {SECRET}\nport: 1", "serve"]),
    "yaml before an argument": container(Args=["--set", f"password: {SECRET}", "serve"]),
    "yaml in a label": container(Labels={"config": f"token: '{SECRET}'"}),
    "ini": container(Args=["sh", "-c", f"echo password = {SECRET} > /c.ini"]),
    "javascript": container(Args=["mongosh", "--eval", f"db.createUser({{user:'app',pwd:'{SECRET}'}})"]),
    "php": container(Args=[f"['password' => '{SECRET}']"]),
    "redis.conf": container(Args=["sh", "-c", f"echo requirepass {SECRET} > /redis.conf"]),
    "sql": container(Args=["psql", "-c", f"CREATE USER app PASSWORD '{SECRET}'"]),
    "mysql": container(Healthcheck={"Test": ["CMD", "mysqladmin", "ping", f"-p{SECRET}"]}),
    "redis": container(Healthcheck={"Test": ["CMD-SHELL", f"redis-cli -a {SECRET} ping"]}),
    "curl": container(Healthcheck={"Test": ["CMD", "curl", "-u", f"app:{SECRET}", "localhost"]}),
    "header": container(Healthcheck={"Test": ["CMD", "wget", "--header", f"Authorization: Bearer {SECRET}"]}),
    "label": container(Labels={"traefik.http.middlewares.a.basicauth.users": f"app:$apr1${SECRET}"}),
    "label of Traefik 1": container(Labels={"traefik.frontend.auth.basic.users": f"app:$apr1${SECRET}"}),
    "short name in a command": container(Env=[f"SMTP_PW={SECRET}"], Args=["send", f"-W{SECRET}"]),
    "url in a label": container(Labels={"backup.to": f"sftp://app:{SECRET}@host"}),
    "source": container(Mounts=[{"Source": f"//app:{SECRET}@host/share"}]),
    "ceph": volume(o=f"name=app,secret={SECRET}"),
    "first mount option": volume(o=f"secret={SECRET},name=app"),
    "comma in a password": volume(o=f"username=app,password=ab,{SECRET},vers=3"),
    "device": volume(device=f"https://app:{SECRET}@host/dav"),
    "plugin option": volume(s3_access_key=SECRET),
    "log driver": container() | {"LogDriver": {"Name": "splunk", "Options": {"splunk-token": SECRET}}},
    "network": container() | {"Networks": [{"Target": "vpn", "DriverOpts": {"auth-token": SECRET}}]},
}


@pytest.mark.parametrize("name", TEMPLATES)
def test_a_credential_is_hidden_in_a_spec_in_its_errors_and_in_a_diff(name):
    template = TEMPLATES[name]
    quoted = re.search(rf"(ANY=|two |a@|app:.apr1.|){SECRET}", str(template))[0]
    error = f'failed: "{quoted}": no such device'
    task = {"Spec": template, "Status": {"Err": error, "Message": error}}
    service = {"Spec": {"TaskTemplate": container()}, "PreviousSpec": {"TaskTemplate": template}}
    before = copy.deepcopy(task)
    assert SECRET not in json.dumps(redacted([task, service | {"UpdateStatus": {"Message": error}}]))
    assert task == before
    assert redacted(task)["Status"]["Err"].endswith('": no such device')
    assert SECRET not in redacted_error(error, {"TaskTemplate": template})

    other = json.loads(json.dumps(template).replace(SECRET, f"{SECRET}2"))
    changes = changed_fields({"TaskTemplate": template}, {"TaskTemplate": other})
    assert changes
    assert all(SECRET not in change.text and change.old != change.new for change in changes)


@pytest.mark.parametrize(
    ("variable", "error"),
    [
        ("A=x{{Zebra}}", 'expanding env "A=x{{Zebra}}": template: expansion:1: function "Zebra" not defined'),
        ("A={{.Zebra}}", 'expanding env "A={{.Zebra}}": template: expansion:1:2: executing "expansion" at <.Zebra>'),
        ("A=Zebra\x01{{", 'expanding env "A=Zebra\\x01{{": unclosed action'),
        ("A={{.Zebra}}", 'expanding env "A={{.Zebra}}": at <.Zebra>: can\'t evaluate field Zebra in type Context'),
    ],
)
def test_the_parts_of_a_variable_that_docker_quotes_are_hidden(variable, error):
    shown = redacted_error(error, container(Env=[variable]))
    assert shown.startswith('expanding env "A=<hidden ')
    assert "Zebra" not in shown


@pytest.mark.parametrize("error", ["image postgres:15 could not be accessed", "No such image: postgres:15"])
def test_an_image_stays_readable_because_hiding_a_part_would_reveal_the_password(error):
    specs = container(Image="postgres:15", Env=["POSTGRES_PASSWORD=postgres"])
    assert re.fullmatch(rf"{error} for <hidden \w+>", redacted_error(f"{error} for postgres", specs))


def test_a_short_credential_is_hidden_beside_its_name_only():
    error = redacted_error("mount a:/b, data: name=app,secret=no1: no1 such device", volume(o="name=app,secret=no1"))
    assert "secret=<hidden " in error
    assert error.endswith(" no1 such device")


def test_a_sentence_of_an_error_is_not_taken_for_a_setting():
    error = 'failed to fetch token: unexpected status; exec: "password: abc"'
    shown = redacted_error(error, container(Args=["password: abc"]))
    assert re.sub(r"<hidden \w+>", "*", shown) == error.replace("abc", "*")


def test_a_short_credential_in_a_command_is_hidden_where_it_stands():
    words = ["mariadb", "-pa", "--token", "b", "--password=c d", "java"]
    shown = redacted(container(Args=words))["ContainerSpec"]["Args"]
    assert [re.sub(r"<hidden \w+>", "*", word) for word in shown] == [
        "mariadb",
        "-p*",
        "--token",
        "*",
        "--password=*",
        "java",
    ]


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("redis-server --requirepass \\\n  * \\\n  --save 1", SECRET),
        ("echo requirepass \\\n\t*", SECRET),
        ("serve --password\\\r\n  *", SECRET),
        ("serve --password \\ *", SECRET),  # YAML has folded the lines
        ("serve --password\t*\\\n  --quiet", SECRET),
        ("serve --password *", "Zebra\\\n4711"),
        ("serve --password *", "Zebra\\ 4711"),
        ("PASSWORD=\\\n* serve", SECRET),
        ("redis-cli \\\n-a \\\n  * ping", SECRET),
        ("mysql -e 'select 1;' \\\n-p*", SECRET),
        ('psql -c "CREATE USER app PASSWORD\n  *"', "'a b'"),
        ("secret: >\n  *\nport: 1", SECRET),
        ("app:\n  api_key: |-\n    *\n  port: 1", "Zebra4711 one\n\n    two"),
        ("password:\n  *\nport: 1", SECRET),
        ("password: *", "Zebra4711 and more"),
        *((f"curl {option}app:* db", SECRET) for option in ("-u \\\n ", "-su ", "-fsSu", "-u", "--user=", "-U ")),
        ("curl --proxy-user a:* -u b:* db", SECRET),
        ("curl --oauth2-bearer * db", SECRET),
        ("curl -E client.pem:* db", SECRET),
        ("curl -u 'app:*' db", "a&b c;d"),
        ('curl --user="app:*" db', "a'b c"),
        ("curl 'db?a=1&b=2' -H 'Accept: text/plain; q=1' -u app:*", SECRET),
    ],
)
def test_exactly_the_credential_is_hidden_however_a_script_is_laid_out(text, value):
    shown = redacted(container(Args=["sh", "-c", text.replace("*", value), "name"]))["ContainerSpec"]["Args"]
    assert [re.sub(r"<hidden \w+>", "*", word) for word in shown] == ["sh", "-c", text, "name"]


@pytest.mark.parametrize("words", [["curl", "-su", "app:*", "db"], ["redis-cli", "-a", "*", "ping"]])
def test_a_password_that_is_an_argument_of_its_own_is_hidden_whole(words):
    shown = redacted(container(Args=[word.replace("*", "a&b c") for word in words]))["ContainerSpec"]["Args"]
    assert [re.sub(r"<hidden \w+>", "*", word) for word in shown] == words


@pytest.mark.parametrize(
    "text",
    [
        "serve --token \\\n-v --password \\\n  $PASSWORD",
        "curl -ouser:1 --url http://db:80 && date -u +%H:%M",
        'curl -su "app:$PASSWORD" db',
        "secret:\n  file: a\ntoken:\n  - b",
    ],
)
def test_a_script_without_a_credential_stays_readable(text):
    assert redacted(container(Args=[text])) == container(Args=[text])


def test_text_that_is_not_a_credential_stays_readable():
    template = container(
        Args=["serve", "--no-auth", "now", "--tls-key", "/run/secrets/key", "--password-file=/run/pw", "--token", "-v"],
        Command=["sh", "-c", 'mysql -p"$PASSWORD" --token=$(cat /run/token) http://db:5432/a@b'],
        Healthcheck={"Test": ["CMD", "token-store:8200", "password: $PASSWORD now", "Authorization: Bearer $TOKEN"]},
        Labels={"com.docker.stack.namespace": "postgres", "monkey": "1", "use.token": "true"},
    )
    shown = redacted({"ContainerSpec": template["ContainerSpec"] | {"Env": ["POSTGRES_PASSWORD=postgres"]}})
    del shown["ContainerSpec"]["Env"]
    assert shown == template


def test_a_template_is_the_same_in_a_service_and_its_task():
    template = container(Args=[SECRET])
    service = {"Spec": {"Labels": {"token": SECRET}, "TaskTemplate": template}}
    assert redacted(service)["Spec"]["TaskTemplate"] == redacted({"Spec": template})["Spec"]
