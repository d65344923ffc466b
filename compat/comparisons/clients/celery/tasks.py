"""The application whose workers main.py starts. BROKER_PORT: of the node to which this process speaks."""

import os

import celery

url = f"redis://127.0.0.1:{os.environ['BROKER_PORT']}/0"
app = celery.Celery("tasks", broker=url, backend=url)
app.conf.broker_transport_options = {"global_keyprefix": "{failover}"}


@app.task(bind=True, default_retry_delay=0)
def double(self, value, is_retried=False):
    if is_retried and self.request.retries == 0:
        raise self.retry()
    return value * 2


@app.task
def total(values):
    return sum(values)
