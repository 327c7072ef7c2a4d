"""A load generator that uses gRPC's C core, the base of the Python, C++, Ruby and PHP clients.

load.py ADDRESS SECONDS CALLS: see ../programs.ts for what it does and prints.
"""

import json
import sys
import threading
import time

import grpc

ADDRESS, SECONDS, CALLS = sys.argv[1], float(sys.argv[2]), int(sys.argv[3])
WORKERS = 16
WATCHES = 4
PREFIX = b"python/"


def field(number, value):
    """Encodes a length-delimited field: bytes, or an encoded message."""
    return bytes([number << 3 | 2, len(value)]) + value


channel = grpc.insecure_channel(ADDRESS)
put = channel.unary_unary("/etcdserverpb.KV/Put")
get = channel.unary_unary("/etcdserverpb.KV/Range")
watch = channel.stream_stream("/etcdserverpb.Watch/Watch")

failures = []
events = [0] * WATCHES
calls = [0] * WORKERS
created = threading.Barrier(WATCHES + 1)
over = threading.Event()


def follow(i):
    def requests():
        yield field(1, field(1, PREFIX) + field(2, PREFIX[:-1] + b"0"))
        over.wait()

    responses = watch(requests())
    try:
        next(responses)
        created.wait()
        for response in responses:
            events[i] += response.count(PREFIX)
    except grpc.RpcError as error:
        if not over.is_set():
            failures.append(f"watch: {error.code()} {error.details()}")


def work(i):
    key = field(1, PREFIX + b"%d" % i)
    try:
        while time.monotonic() < end or sum(calls) < CALLS:
            put(key + field(2, b"x"), timeout=30)
            calls[i] += 1
            get(key, timeout=30)
            # A request that is cancelled immediately.
            get.future(key).cancel()
    except grpc.RpcError as error:
        failures.append(f"call: {error.code()} {error.details()}")


for i in range(WATCHES):
    threading.Thread(target=follow, args=(i,), daemon=True).start()
created.wait()
end = time.monotonic() + SECONDS
workers = [threading.Thread(target=work, args=(i,)) for i in range(WORKERS)]
for worker in workers:
    worker.start()
for worker in workers:
    worker.join()
deadline = time.monotonic() + 60
while sum(events) < WATCHES * sum(calls) and not failures and time.monotonic() < deadline:
    time.sleep(0.01)
over.set()
print(json.dumps({"puts": sum(calls), "events": sum(events) / WATCHES, "failures": failures}))
