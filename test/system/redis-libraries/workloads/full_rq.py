# A worker starts on a full cluster and works off the backlog, while a producer takes the memory
# that its first jobs free.
import os
import sys

from redis import Redis
from redis.exceptions import ResponseError
from rq import Queue, SimpleWorker

connection = Redis.from_url(sys.argv[1])
queue = Queue(connection=connection)


def fill():
    count = 0
    for size in (12000, 0):
        try:
            while True:
                queue.enqueue("builtins.len", os.urandom(size), result_ttl=0)
                count += 1
        except ResponseError as error:
            assert "maxmemory" in str(error), error
    return count


class Worker(SimpleWorker):
    done = 0

    def handle_job_success(self, *args, **kwargs):
        super().handle_job_success(*args, **kwargs)
        self.done += 1
        if self.done < 10:
            jobs.append(fill())


jobs = [fill()]
assert jobs[0] > 50
worker = Worker([queue], connection=connection)
worker.work(burst=True, logging_level="ERROR")
assert worker.done == sum(jobs), (worker.done, jobs)
assert queue.count == 0
