"""Minimal local image registries, each of which serves one image."""

import base64
import gzip
import hashlib
import http.server
import io
import json
import socket
import tarfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from tests.support.real_engine.container_engine import busybox_archive
from tests.support.web_server import WebServer

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
INDEX = "application/vnd.docker.distribution.manifest.list.v2+json"
CONFIG = "application/vnd.docker.container.image.v1+json"
LAYER = "application/vnd.docker.image.rootfs.diff.tar.gzip"
TLS_HANDSHAKE = b"\x16"  # the first byte that a TLS client sends


def _digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def _with_word(word: str, base: bytes = b"") -> bytes:
    """Return the archive `base` with one more file, which contains the word."""
    archive = io.BytesIO(base)
    with tarfile.open(fileobj=archive, mode="a" if base else "w") as tar:
        file = tarfile.TarInfo("word")
        file.size = len(word)
        tar.addfile(file, io.BytesIO(word.encode()))
    return archive.getvalue()


class _Blobs:
    """What a registry serves: the media type and the content, by digest."""

    def __init__(self) -> None:
        self.by_digest: dict[str, tuple[str, bytes]] = {}

    def add(self, kind: str, content: bytes | dict[str, Any]) -> dict[str, Any]:
        """Store the content and return its descriptor."""
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        self.by_digest[_digest(data)] = kind, data
        return {"mediaType": kind, "size": len(data), "digest": _digest(data)}

    def add_image(self, archive: bytes, architecture: str, settings: dict[str, Any]) -> dict[str, Any]:
        platform = {"architecture": architecture, "os": "linux"}
        layers = {"type": "layers", "diff_ids": [_digest(archive)]}
        layer = self.add(LAYER, gzip.compress(archive, 1, mtime=0))
        config = self.add(CONFIG, {**platform, "config": settings, "rootfs": layers})
        manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]}
        return {**self.add(MANIFEST, manifest), "platform": platform}


@contextmanager
def own_registry() -> Iterator[str]:
    """Run a registry, and yield the name of its image, which has one file."""
    blobs = _Blobs()
    image = blobs.add_image(_with_word("hello"), "amd64", {"Cmd": ["/word"]})
    with _serving(blobs, image["digest"], "") as address:
        yield f"{address}/word:1"


@contextmanager
def busybox_registry(architectures: Sequence[str], login: str = "") -> Iterator[str]:
    """Run a registry, and yield its address. With a `login`, which is `USER:PASSWORD`, it requires that.

    Every name is one image with a variant for each architecture. All run here, and name theirs in /word.
    """
    blobs = _Blobs()
    variants = [blobs.add_image(_with_word(name, busybox_archive()), name, {}) for name in architectures]
    index = blobs.add(INDEX, {"schemaVersion": 2, "mediaType": INDEX, "manifests": variants})
    with _serving(blobs, index["digest"], login) as address:
        yield address


@contextmanager
def _serving(blobs: _Blobs, tagged_digest: str, login: str) -> Iterator[str]:
    authorization = f"Basic {base64.b64encode(login.encode()).decode()}"

    class Registry(http.server.BaseHTTPRequestHandler):
        def handle(self) -> None:
            """Reject TLS with a status line. Only then does containerd try again without it."""
            if self.request.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
                self.rfile.read1()
                self.wfile.write(b"HTTP/1.0 400 Bad Request\r\n\r\n")
            else:
                super().handle()

        def do_GET(self) -> None:
            last = self.path.rpartition("/")[2]
            is_tag = "/manifests/" in self.path and ":" not in last
            kind, data = blobs.by_digest.get(tagged_digest if is_tag else last, ("application/json", b"{}"))
            if login and self.headers["Authorization"] != authorization:
                kind, data = "application/json", b'{"errors": [{"code": "UNAUTHORIZED", "message": "log in"}]}'
                self.send_response(401)
                self.send_header("WWW-Authenticate", 'Basic realm="test"')
            else:
                self.send_response(200)
            self.send_header("Content-Type", kind)
            self.send_header("Docker-Content-Digest", _digest(data))
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            if self.command == "GET":
                self.wfile.write(data)

        def do_HEAD(self) -> None:
            self.do_GET()

        def log_message(self, *_: object) -> None:
            return

    server = WebServer(("127.0.0.1", 0), Registry)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()
