"""An HTTP server that starts at once. `python -m tests.support.web_server PORT [DIRECTORY]` serves a directory.

`http.server.HTTPServer` looks up the machine's name when it binds, which takes 35 s on GitHub's macOS runners.
"""

import socketserver
import sys
from functools import partial
from http.server import SimpleHTTPRequestHandler


class WebServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True


if __name__ == "__main__":
    port, *directory = sys.argv[1:]
    handler = partial(SimpleHTTPRequestHandler, directory=directory[0] if directory else None)
    server = WebServer(("127.0.0.1", int(port)), handler)
    print(f"Serving HTTP on port {port}", flush=True)
    server.serve_forever()
