"""What setup.mjs is for programs in JavaScript: the talk with the runner, which kills a leader while the program works."""

import json
import sys
import threading
import time

CYCLES_BEFORE = 15
CYCLES_AFTER = 15
AFTER_SECONDS = 4


def say(**line):
    print(json.dumps(line), flush=True)


def run(client, **modes):
    """Runs the function of the mode with the ports, and ends the process with the result."""
    mode, ports = sys.argv[1], [int(port) for port in sys.argv[2].split(",")]
    try:
        summary = modes[mode](ports)
    except Exception as error:
        say(event="failed", error=f"{type(error).__name__}: {error}")
        raise
    say(event="done", summary=f"{client}: {summary}")


def through_leader_death(workers, cycle):
    """Calls `cycle(worker)` again and again, in a thread for each worker. Returns a summary and the number of calls."""
    mutex = threading.Lock()
    counts = {"before": 0, "after": 0}
    slowest = [0.0]
    killed = []
    failures = []

    def listen():
        for line in sys.stdin:
            if line.strip() == "killed":
                killed.append(time.monotonic())

    def is_over():
        has_time_passed = killed and time.monotonic() - killed[0] > AFTER_SECONDS
        return failures or (has_time_passed and counts["after"] >= CYCLES_AFTER)

    def work(worker):
        try:
            while not is_over():
                start = time.monotonic()
                cycle(worker)
                with mutex:
                    slowest[0] = max(slowest[0], time.monotonic() - start)
                    counts["after" if killed and start > killed[0] else "before"] += 1
                    if counts == {"before": CYCLES_BEFORE, "after": 0}:
                        say(event="ready")
                time.sleep(0.005)
        except Exception as error:  # the run fails with it
            failures.append(repr(error))

    threading.Thread(target=listen, daemon=True).start()
    threads = [threading.Thread(target=work, args=(worker,), daemon=True) for worker in workers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failures, failures
    summary = f"{counts['before']} cycles before and {counts['after']} after the kill, slowest {slowest[0] * 1000:.0f} ms"
    return summary, sum(counts.values())
