# Chains, chords and priorities, with Redis as the broker and the result backend.
import sys

from celery import Celery, chord
from celery.contrib.testing.worker import start_worker

app = Celery("scaling", broker=sys.argv[1], backend=sys.argv[1])
app.conf.worker_redirect_stdouts = False
runs = []


@app.task
def double(n):
    runs.append(n)
    return 2 * n


@app.task
def total(parts):
    return sum(parts)


# The worker logs a failed command as a warning, and reconnects.
with start_worker(app, loglevel="WARNING", perform_ping_check=False, shutdown_timeout=600):
    for n in map(int, sys.stdin):
        assert (double.s(n) | double.s()).apply_async(priority=n % 10).get() == 4 * n
        assert chord(double.s(part) for part in (n, 1, 2))(total.s()).get() == 2 * n + 6
        assert len(runs) == 5 * n
        print(n, file=sys.__stdout__, flush=True)
