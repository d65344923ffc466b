"""Celery with Redis as broker and result backend: tasks that are sent at one node and worked on at another."""

import os
import subprocess
import sys

ports = sys.argv[2].split(",")
os.environ["BROKER_PORT"] = ports[0]
sys.path[:0] = [os.path.join(os.path.dirname(__file__), "..", "programs"), os.path.dirname(__file__)]
import celery
from setup import run, through_leader_death
from tasks import app, double, total


def start_worker(port):
    words = [sys.executable, "-m", "celery", "-A", "tasks", "worker", "--pool", "threads", "--concurrency", "4"]
    options = ["--loglevel", "critical", "--hostname", f"worker{port}@localhost"]
    folder = os.path.dirname(os.path.abspath(__file__))
    environment = {**os.environ, "BROKER_PORT": str(port)}
    return subprocess.Popen([*words, *options], cwd=folder, env=environment, stdout=subprocess.DEVNULL)


def stop(workers):
    for worker in workers:
        worker.terminate()
    for worker in workers:
        worker.wait(30)


def basic(ports):
    worker = start_worker(ports[-1])
    try:
        results = [double.delay(value) for value in range(20)]
        assert [result.get(timeout=60) for result in results] == [value * 2 for value in range(20)]
        assert double.delay(4, is_retried=True).get(timeout=30) == 8
        assert double.apply_async((5,), countdown=0.3).get(timeout=30) == 10
        chord = celery.chord((double.s(value) for value in (1, 2, 3)), total.s())
        assert chord().get(timeout=30) == 12
    finally:
        stop([worker])
    return f"tasks, retries, countdowns, chords over {len(ports)} nodes"


def failover(ports):
    workers = [start_worker(port) for port in ports]

    def cycle(_):
        assert double.delay(21).get(timeout=30) == 42

    try:
        return through_leader_death(range(2), cycle)[0]
    finally:
        stop(workers)


run(f"celery {celery.__version__}", basic=basic, failover=failover)
