# A worker starts on a full cluster and works off the backlog. Celery pops a task and then records
# it as unacknowledged, and a producer may have taken the freed memory in between.
import sys
import threading

from celery import Celery
from celery.contrib.testing.worker import start_worker
from kombu.exceptions import OperationalError

app = Celery("full", broker=sys.argv[1])
app.conf.update(task_acks_late=True, task_publish_retry=False)
done = []
finished = threading.Semaphore(0)


def fill(is_first):
    count = 0
    for size in (12000, 0):
        try:
            while True:
                work.delay(is_first, "x" * size)
                count += 1
        except OperationalError as error:
            assert "maxmemory" in str(error), error
    return count


@app.task
def work(is_first, _text):
    if not is_first:
        return
    if len(done) < 10:
        fill(False)
    done.append(True)
    finished.release()


backlog = fill(True)
assert backlog > 50
with start_worker(app, perform_ping_check=False, shutdown_timeout=600):
    assert all(finished.acquire(timeout=120) for _ in range(backlog))
