"""Creates two TUN devices, and passes packets between them after a delay. Arguments: DEVICE DEVICE MILLISECONDS.

Some kernels lack `tc netem`, and Node cannot make the ioctl call.
"""

import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_HEADER = 0x1001


def create(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_HEADER))
    return device


near, far = create(sys.argv[1]), create(sys.argv[2])
delay = float(sys.argv[3]) / 1000
print("created", flush=True)
sys.stdin.readline()  # A device can be written only after it is up.
queue = collections.deque()
while True:
    timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
    for source in select.select([near, far], [], [], timeout)[0]:
        queue.append((time.monotonic() + delay, far if source == near else near, os.read(source, 65536)))
    while queue and queue[0][0] <= time.monotonic():
        os.write(*queue.popleft()[1:])
