"""Watches a prefix through etcd's JSON gateway with OpenStack's etcd3gw, which reads a chunk at a time.

gateway_watch.py URL EVENTS: prints a line once it is watching, and finally the values received.
"""

import signal
import sys
from urllib.parse import urlparse

import etcd3gw

url, count = urlparse(sys.argv[1]), int(sys.argv[2])
# A dead watch reports no error, so the program ends after this long without an event.
SILENCE_SECONDS = 60
signal.alarm(SILENCE_SECONDS)
client = etcd3gw.client(host=url.hostname, port=url.port, protocol=url.scheme, api_path="/v3/")
events, cancel = client.watch_prefix("gateway/")
print("watching", flush=True)
values = []
for _ in range(count):
    signal.alarm(SILENCE_SECONDS)
    values.append(next(events)["kv"]["value"].decode())
print(" ".join(values), flush=True)
cancel()
