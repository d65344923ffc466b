"""`hold.py LIBRARY PORT`: as hold.mjs, with the Lock of redis-py."""
import sys

import redis

lock = redis.Redis(port=int(sys.argv[2])).lock("locks:report", timeout=60)
for line in sys.stdin:
    assert {"acquire": lock.acquire, "renew": lock.reacquire}[line.strip()]()
    print("done", flush=True)
