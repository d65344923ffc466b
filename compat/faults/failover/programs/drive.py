"""The workloads for configurations in Python. application.ts describes the lines that they print."""

import os
import time

INTERVAL_MS = 200


def now_ms():
    return time.time_ns() // 1_000_000


def say(line):
    # Celery redirects sys.stdout to its logger.
    os.write(1, f"{line}\n".encode())


def results_of(operation):
    """Yields the start time and the result of each call that succeeds."""
    while not os.path.exists("finish"):
        start_ms = now_ms()
        try:
            result = operation(start_ms)
        except Exception as error:
            say(f"error {now_ms()} {error!r}")
        else:
            yield start_ms, result
        time.sleep(max(0, start_ms + INTERVAL_MS - now_ms()) / 1000)


def count(redis):
    last = 0
    for start_ms, value in results_of(lambda _: redis.incr(os.environ["CASE"])):
        assert value > last, f"an acknowledged write is lost: {value} follows {last}"
        last = value
        say(f"counted {value}")
        say(f"ok {start_ms} {now_ms()}")


def read(replica):
    for start_ms, value in results_of(lambda _: replica.get("greeting")):
        assert value == b"hello", value
        say(f"ok {start_ms} {now_ms()}")


def jobs(app, is_producer):
    @app.task(name="send_mail")
    def send_mail(job_id):
        say(f"ok {job_id} {now_ms()}")

    if is_producer:
        for job_id, _ in results_of(send_mail.delay):
            say(f"added {job_id}")
