"""redis-py as Debian packages it: commands, pipelines, and its Lock (used by Celery, django-redis, redbeat)."""

import os
import sys
import threading
import time

import redis
import redis.cluster
from redis.lock import Lock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "programs"))
from setup import run, say, through_leader_death


def connect(port, **options):
    return redis.Redis(host="127.0.0.1", port=port, socket_timeout=30, **options)


def must_raise(kind, text, call):
    try:
        call()
    except kind as error:
        assert text in str(error), f"{error!r} does not say {text!r}"
        return
    raise AssertionError(f"no {kind.__name__}")


def basic(ports):
    clients = [connect(port) for port in ports]

    def at(index):
        return clients[index % len(clients)]

    at(0).flushall()
    assert at(0).set("k", "v") is True
    assert at(1).get("k") == b"v"
    assert at(2).set("k", "w", nx=True) is None
    assert at(0).set("k", "w", get=True) == b"v"
    assert at(1).set("lock", "me", px=30000, nx=True) is True
    assert 0 < at(0).pttl("lock") <= 30000
    assert at(0).incr("n") == 1
    assert at(1).incrby("n", 41) == 42
    assert at(2).mget("k", "n", "nokey") == [b"w", b"42", None]
    assert at(0).incrbyfloat("f", 0.5) == 0.5
    assert at(0).expire("k", 100) and at(1).persist("k")
    assert at(1).setbit("bits", 7, 1) == 0 and at(2).bitcount("bits") == 1
    binary = bytes(range(256))
    assert at(0).set(binary, binary) and at(1).get(binary) == binary
    assert at(2).getdel("k") == b"w"

    assert at(0).pipeline().set("t", 1).incr("t").get("t").execute() == [True, 2, b"2"]
    loose = at(1).pipeline(transaction=False)
    for index in range(200):
        loose.set(f"p{index}", index)
    assert all(loose.execute())
    assert sorted(at(2).scan_iter(match="p*", count=50)) == sorted(f"p{index}".encode() for index in range(200))

    with at(0).pipeline() as pipe:
        pipe.watch("t")
        at(1).set("t", "changed")
        pipe.multi()
        pipe.set("t", "mine")
        must_raise(redis.WatchError, "", pipe.execute)
    script = at(1).register_script(
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"
    )
    assert script(keys=["lock"], args=["you"]) == 0
    assert script(keys=["lock"], args=["me"], client=at(2)) == 1
    must_raise(redis.ResponseError, "unknown command", lambda: at(0).execute_command("NOSUCH"))
    must_raise(redis.ResponseError, "not an integer", lambda: at(0).incr("t"))
    assert at(0).info()["redis_version"].startswith("7.")
    other = connect(ports[0], db=2, client_name="compat")
    assert other.client_getname() == "compat" and other.get("n") is None
    messages(at)
    locks(at)
    return f"commands, pipelines, WATCH, scripts, Lock over {len(ports)} nodes"


def messages(at):
    """Whatever is published at any node reaches the subscribers at all."""
    listener = at(0).pubsub()
    listener.subscribe("news")
    listener.psubscribe("n?ws")
    heard = []

    def listen(count):
        until = time.monotonic() + 5
        while len(heard) < count and time.monotonic() < until:
            message = listener.get_message(timeout=0.1)
            if message is not None:
                heard.append((message["type"], message["data"]))

    # redis-py does not wait for the confirmations, and a message on another connection could overtake them.
    listen(2)
    assert heard == [("subscribe", 1), ("psubscribe", 2)], heard
    heard.clear()
    assert at(1).publish("news", "one") == 2
    assert at(2).pipeline().set("k", 1).publish("news", "two").execute() == [True, 2]
    assert at(1).pubsub_numsub("news", "none") == [(b"news", 1), (b"none", 0)]
    listen(4)
    assert heard == [("message", b"one"), ("pmessage", b"one"), ("message", b"two"), ("pmessage", b"two")], heard
    listener.close()


def locks(at):
    mine, yours = at(0).lock("py:lock", timeout=30), at(1).lock("py:lock", timeout=30)
    assert mine.acquire(blocking=False) and not yours.acquire(blocking=False)
    assert mine.owned() and at(2).exists("py:lock")
    assert mine.extend(30) and at(2).ttl("py:lock") > 30
    assert mine.reacquire() and at(2).ttl("py:lock") <= 30
    mine.release()
    assert yours.acquire(blocking_timeout=5)
    yours.release()
    must_raise(redis.exceptions.LockError, "", yours.release)
    short = at(0).lock("py:short", timeout=0.05)
    assert short.acquire(blocking=False)
    assert at(1).lock("py:short", timeout=30, sleep=0.01).acquire(blocking_timeout=5)
    must_raise(redis.exceptions.LockNotOwnedError, "", short.release)
    with at(2).lock("py:with", timeout=30):
        assert at(0).get("py:with") is not None
    # The digests are cached by the class: a flush of the server's scripts must be survived.
    at(0).script_flush()
    again = Lock(at(1), "py:again", timeout=30)
    assert again.acquire(blocking=False)
    again.release()


def masters(ports):
    """Reads from replicas while one dies, and keys that are counted master by master."""
    nodes = [redis.cluster.ClusterNode("127.0.0.1", port) for port in ports]

    def connect_cluster():
        return redis.RedisCluster(startup_nodes=nodes, read_from_replicas=True)

    keys = sorted(f"m{index}".encode() for index in range(200))

    def check(cluster):
        assert [cluster.get(key) for key in keys] == keys
        every = redis.RedisCluster.PRIMARIES
        assert sorted(cluster.scan_iter(count=50)) == keys
        assert sorted(cluster.keys(target_nodes=every)) == keys
        assert cluster.dbsize(target_nodes=every) == len(keys)

    first = connect_cluster()
    first.flushall()
    for key in keys:
        first.set(key, key)
    check(first)
    count = len(first.get_primaries())
    say(event="ready")
    sys.stdin.readline()
    for cluster in (first, connect_cluster()):
        check(cluster)
    return f"each key once on {count} masters, read from replicas while one dies"


def failover(ports):
    """Workers take one lock in turns, before, while and after the leader dies."""
    mutex = threading.Lock()
    holders = []

    def cycle(client):
        lock = client.lock("py:failover", timeout=30, sleep=0.01)
        assert lock.acquire(blocking_timeout=25), "a worker did not get the lock"
        with mutex:
            assert not holders, "two workers hold the lock together"
            holders.append(client)
        lock.extend(5)
        with mutex:
            holders.clear()
        lock.release()
        client.incr("py:failover:count")

    summary, cycles = through_leader_death([connect(port) for port in ports * 2], cycle)
    count = int(connect(ports[0]).get("py:failover:count"))
    assert count == cycles, f"{count} increments for {cycles} cycles"
    return summary


run(f"redis-py {redis.__version__}", basic=basic, failover=failover, masters=masters)
