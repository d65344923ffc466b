"""A cluster client that reads the map again when it gets MOVED."""
import itertools
import sys
import time

from redis.cluster import RedisCluster

# redis-py 4.3.4 cannot read the map again if the first of its start nodes has died ("cannot pickle '_thread.lock'").
# So it keeps the given one, which stays, instead of those in the map.
client = RedisCluster(host='127.0.0.1', port=int(sys.argv[1]), dynamic_startup_nodes=False)
for number in itertools.count(1):
    key = f'python:{number % 50}'
    client.set(key, number)
    assert int(client.get(key)) == number
    print(number, flush=True)
    time.sleep(0.02)
