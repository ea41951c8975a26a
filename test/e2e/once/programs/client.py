"""Sends payments with urllib3. clients.ts describes the lines that it reads and writes."""

import sys
import threading
import time

import urllib3

pool = urllib3.PoolManager(maxsize=10)


def pay(url: str, size: int) -> int:
    try:
        return pool.request("POST", url, body=b"x" * size).status
    except urllib3.exceptions.HTTPError:
        return 0


def run(job: str, pause_ms: str, size: str, first: str, second: str) -> None:
    status = pay(first, int(size))
    time.sleep(int(pause_ms) / 1000)
    sys.stdout.write(f"{job} {status} {pay(second, int(size))}\n")
    sys.stdout.flush()


for line in sys.stdin:
    threading.Thread(target=run, args=line.split()).start()
