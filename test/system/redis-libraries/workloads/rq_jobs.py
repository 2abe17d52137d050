# RQ enqueues many jobs in one transaction, and empties a queue with one script.
import sys

from redis import Redis
from rq import Queue, SimpleWorker

connection = Redis.from_url(sys.argv[1])
queue = Queue(connection=connection)
jobs = []
for start in (0, 5000):
    calls = [Queue.prepare_data("operator.neg", (n,)) for n in range(start, start + 5000)]
    jobs += queue.enqueue_many(calls)
assert queue.job_ids == [job.id for job in jobs]

SimpleWorker([queue], connection=connection).work(burst=True, max_jobs=3, logging_level="ERROR")
assert [job.return_value() for job in jobs[:4]] == [0, -1, -2, None]

assert queue.empty() == 9997
assert queue.count == 0
assert len(connection.keys("rq:job:*")) == 3
