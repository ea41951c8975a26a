"""A service that calls orders:8080 with grpcio (argument `grpc`), or catalog:8080 with requests.

callers.ts describes what it prints.
"""

import itertools
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer


def call_orders():
    import grpc

    orders = grpc.insecure_channel("orders:8080")
    for method in itertools.cycle(["Get", "Get", "Get", "Get", "Cancel"]):
        try:
            answer = orders.unary_unary(f"/shop.Orders/{method}")(b"", timeout=30)
            yield f"{method} OK {answer.decode()}"
        except grpc.RpcError as error:
            yield f"{method} {error.code().name} {error.details()}"


def call_catalog():
    import requests

    session = requests.Session()
    while True:
        try:
            response = session.get("http://catalog:8080/", timeout=30)
            yield f"GET {response.status_code} {response.text}"
        except requests.RequestException as error:
            yield f"GET {error}"


server = HTTPServer(("0.0.0.0", 8080), BaseHTTPRequestHandler)
threading.Thread(target=server.serve_forever, daemon=True).start()
for outcome in call_orders() if sys.argv[1] == "grpc" else call_catalog():
    print(f"call: {outcome}", flush=True)
    time.sleep(0.5)
