"""RQ: jobs that are added at one node and worked on at another."""

import os
import subprocess
import sys
import time

import redis
import rq

sys.path[:0] = [os.path.join(os.path.dirname(__file__), "..", "programs"), os.path.dirname(__file__)]
from jobs import double, fail
from setup import run, through_leader_death


def start_worker(port, queue):
    """`rq worker` forks for each job, so it needs a process of its own."""
    url = f"redis://127.0.0.1:{port}"
    words = [sys.executable, "-c", "from rq.cli import main; main()", "worker", "--quiet", "--url", url, queue]
    return subprocess.Popen(words, cwd=os.path.dirname(os.path.abspath(__file__)), stdout=subprocess.DEVNULL)


def until_done(job):
    until = time.monotonic() + 30
    while time.monotonic() < until:
        status = job.get_status()
        if status in ("finished", "failed"):
            return status
        time.sleep(0.01)
    raise AssertionError(f"the job is still {status}")


def connect(port):
    return redis.Redis(host="127.0.0.1", port=port, socket_timeout=30)


def basic(ports):
    queue = rq.Queue("{failover}mail", connection=connect(ports[0]))
    queue.empty()
    worker = start_worker(ports[-1], queue.name)
    try:
        jobs = [queue.enqueue(double, value) for value in range(10)]
        assert [until_done(job) for job in jobs] == ["finished"] * 10
        assert [job.result for job in jobs] == [value * 2 for value in range(10)]
        assert until_done(queue.enqueue(fail)) == "failed"
        assert queue.failed_job_registry.count == 1
    finally:
        worker.terminate()
        worker.wait(30)
    return f"jobs, results, failures over {len(ports)} nodes"


def failover(ports):
    queues = [rq.Queue("{failover}jobs", connection=connect(port)) for port in ports]
    workers = [start_worker(port, queues[0].name) for port in ports]

    def cycle(queue):
        job = queue.enqueue(double, 21)
        assert until_done(job) == "finished" and job.result == 42

    try:
        return through_leader_death(queues, cycle)[0]
    finally:
        for worker in workers:
            worker.terminate()
        for worker in workers:
            worker.wait(30)


run(f"rq {rq.VERSION}", basic=basic, failover=failover)
