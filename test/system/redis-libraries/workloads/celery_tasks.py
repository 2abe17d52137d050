# A large result, and a chord whose results Celery reads back in one transaction.
import sys

from celery import Celery, chord
from celery.contrib.testing.worker import start_worker

app = Celery("workload", broker=sys.argv[1], backend=sys.argv[1])


@app.task
def repeat(text, count):
    return text * count


@app.task
def join(parts):
    return "".join(parts)


with start_worker(app, perform_ping_check=False, shutdown_timeout=600):
    assert repeat.delay("ab", 300_000).get() == "ab" * 300_000
    parts = [f"{n:04}" for n in range(100)]
    joined = chord(repeat.s(part, 2500) for part in parts)(join.s()).get()
    assert joined == "".join(part * 2500 for part in parts)
