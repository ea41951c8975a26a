"""With nothing but Python: says its NAME, on /slow after two seconds."""

import os
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NAME = os.environ["NAME"]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path == "/slow":
            time.sleep(2)
        self.send_response(200)
        self.send_header("x-instance", NAME)
        self.send_header("content-length", str(len(NAME)))
        self.end_headers()
        self.wfile.write(NAME.encode())

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    # With Python's own 5 a burst of new connections is lost before anybody sees it.
    request_queue_size = 128


Server(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
