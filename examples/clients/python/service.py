"""An HTTP service that registers itself with Weir, and leaves on SIGTERM without losing a request."""

import os
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import weir


class Greetings(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"greetings from Python\n")


port = int(os.environ.get("PORT", "8080"))
server = ThreadingHTTPServer(("", port), Greetings)
server.daemon_threads = False  # Lets server_close wait for the last requests.
threading.Thread(target=server.serve_forever, daemon=True).start()

with weir.register("greetings", port):
    weir.wait_for_signal()

server.shutdown()
server.server_close()
