"""See library.ts."""

import os
import sys
import threading

import weir

namespace, service, id, port = sys.argv[1:]
print("starting", flush=True)
with weir.register(service, int(port), id=id, namespace=namespace) as registration:

    def follow_health() -> None:
        for line in sys.stdin:
            registration.set_healthy(line == "healthy\n")

    threading.Thread(target=follow_health, daemon=True).start()
    print("registered", flush=True)
    weir.wait_for_signal()
    if seconds := os.environ.get("DRAIN_SECONDS"):
        registration.close(int(seconds))
# A normal exit would wait for the lock of standard input.
os._exit(0)
