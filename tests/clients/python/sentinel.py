"""A Sentinel client that writes and reads a key until SIGTERM, and until it has succeeded once more afterwards.

    sentinel.py master|slave KEY SENTINEL_PORT...

It prints "begins" after its first success, a line for each error, and at the end the longest time between two
successes. The password of sentinel-port is "ask", and that of the other ports is in PASSWORD.
With CA_FILE, it uses TLS. The scripts for Ruby and Node do the same."""
import os
import signal
import sys
import time

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

role, key, *ports = sys.argv[1:]
options = {"ssl": True, "ssl_ca_certs": os.environ["CA_FILE"]} if os.environ.get("CA_FILE") else {}
# Since version 6, redis-py would try a dead sentinel for several seconds before it asks the next one.
asking = {"password": "ask", "retry": Retry(NoBackoff(), 0), **options}
sentinel = redis.Sentinel([("127.0.0.1", int(port)) for port in ports], sentinel_kwargs=asking)
if int(redis.__version__.split(".")[0]) >= 5:  # it cannot read the RESP3 replies of any sentinel
    options["protocol"] = 3
client = (sentinel.master_for if role == "master" else sentinel.slave_for)("shop", password=os.environ.get("PASSWORD"), **options)

ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
last, longest, is_last, succeeded, number = None, 0, False, False, 0
while not (is_last and succeeded):
    is_last, succeeded, number = bool(ended), False, number + 1
    try:
        client.set(key, number)
        if (value := client.get(key)) != b"%d" % number:
            print("error: got", value, "instead of", number, flush=True)
        succeeded = True
        if last is None:
            print("begins", flush=True)
        longest, last = max(longest, time.monotonic() - (last or time.monotonic())), time.monotonic()
    except redis.RedisError as error:
        print("error:", repr(error), flush=True)
    time.sleep(0.02)
print("longest_ms=%d" % (longest * 1000))
