# Jobs in two queues, and a dependency, which RQ resolves with WATCH and MULTI.
import sys

from redis import Redis
from rq import Queue, SimpleWorker

connection = Redis.from_url(sys.argv[1], socket_timeout=600)
high, low = (Queue(name, connection=connection) for name in ("high", "low"))

for n in map(int, sys.stdin):
    low.enqueue("operator.neg", 0)
    assert low.empty() == 1
    jobs = low.enqueue_many([Queue.prepare_data("operator.add", (n, at)) for at in (1, 2)])
    jobs.append(high.enqueue("operator.neg", n, depends_on=jobs[0]))
    assert (low.count, high.count) == (2, 0)
    # A worker of one queue takes its jobs with LMOVE, and one of several with LPOP.
    for queues in ([low], [high, low]):
        SimpleWorker(queues, connection=connection).work(burst=True, logging_level="ERROR")
    assert [[run.return_value for run in job.results()] for job in jobs] == [[n + 1], [n + 2], [-n]]
    for job in jobs:
        job.delete()
    assert low.finished_job_registry.count == 0
    print(n, flush=True)
