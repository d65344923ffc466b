"""
Uses a semaphore, a shared lock and a rate limit while run.ts kills the leader. It runs after the recipes of the manual,
whose functions it calls. The threads count for themselves what they hold, from each grant until before its release.
"""

import collections
import math
import threading

from setup import say, through_leader_death

LIMIT = 5
CAPACITY, COUNT, PERIOD_MS = 5, 40, 1000
# The server's clock shows whole milliseconds, and a new leader continues it from a message.
CLOCK_ERROR_SECONDS = 0.01

mutex = threading.Lock()
held = collections.Counter()
most = collections.Counter()
allowed = []


@contextlib.contextmanager
def counted(what, count=1):
    with mutex:
        held[what] += count
        most[what] = max(most[what], held[what])
        assert held["permits"] <= LIMIT, f"{held['permits']} permits are held"
        assert held["writers"] == 0 or held["writers"] + held["readers"] == 1, f"a writer is not alone: {held}"
    yield
    with mutex:
        held[what] -= count


def use_permits(count):
    with permits("pool", LIMIT, count), counted("permits", count):
        time.sleep(0.02)


def use_lock(mode, what):
    with mode("document"), counted(what):
        time.sleep(0.02)


def use_rate():
    start = time.monotonic()
    limited, *_ = call("KAHUNA.THROTTLE", "rate", CAPACITY - 1, COUNT, PERIOD_MS, "MILLISECONDS")
    if not limited:
        allowed.append((time.monotonic(), start))


def try_to_write():
    assert call("KAHUNA.LOCK", "ACQUIRE", "archive", "intruder", "PX", 1000) is None, "a writer has passed a reader"


def check_rate():
    """Checks every period from the start of one allowed call to the end of another."""
    calls = sorted(allowed)
    for _, since in calls:
        ends = [end for end, start in calls if start >= since]
        for units, end in enumerate(ends, 1):
            bound = CAPACITY + (end - since + CLOCK_ERROR_SECONDS) * 1000 * COUNT / PERIOD_MS
            assert units <= math.floor(bound), f"{units} calls were allowed in {end - since:.3f} s"


WORK = [
    *[lambda count=count: use_permits(count) for count in (1, 1, 1, 2, 3)],
    *[lambda: use_lock(reading, "readers")] * 3,
    *[lambda: use_lock(writing, "writers")] * 2,
    *[use_rate] * 2,
    try_to_write,
]

# These grants span the failover, so a new leader that has lost them would exceed the limits.
with permits("pool", LIMIT, 2, ttl_ms=300_000), counted("permits", 2), reading("archive", ttl_ms=300_000):
    summary, _ = through_leader_death(WORK, lambda work: work())
check_rate()
assert most["permits"] == LIMIT and most["readers"] > 1 and most["writers"] == 1, f"the limits were not reached: {most}"
assert len(allowed) > CAPACITY, "the rate limit did not refill"
say(event="done", summary=f"{summary}; {len(allowed)} calls within the rate")
