"""Makes one call for each line of JSON metadata on stdin, and prints who answered, and any cookie. Argument: TARGET."""

import json
import sys

import grpc

channel = grpc.insecure_channel(sys.argv[1], options=[("grpc.enable_http_proxy", 0)])
unary = channel.unary_unary("/weir.test.Echo/Unary")
for line in sys.stdin:
    metadata = list(json.loads(line).items())
    answer, call = unary.with_call(b"", metadata=metadata, timeout=20, wait_for_ready=True)
    received = dict([*call.initial_metadata(), *call.trailing_metadata()])
    cookie = received.get("set-cookie", "").partition(";")[0]
    print(json.dumps({"name": answer.decode().strip(), "cookie": cookie}), flush=True)
