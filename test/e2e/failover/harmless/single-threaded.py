"""Serves one request at a time, with a small backlog. Usage: single-threaded.py PORT primary|backup"""
import sys
import time
from http.server import BaseHTTPRequestHandler
from socketserver import TCPServer

PORT, ROLE = int(sys.argv[1]), sys.argv[2]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path.startswith("/busy/"):
            time.sleep(int(self.path.split("/")[2]) / 1000)
        self.respond(200)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        self.respond(200 if ROLE == "primary" else 403)

    def respond(self, status: int) -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(ROLE)))
        self.end_headers()
        self.wfile.write(ROLE.encode())


class Server(TCPServer):
    allow_reuse_address = True
    request_queue_size = 5


Server(("127.0.0.1", PORT), Handler).serve_forever()
