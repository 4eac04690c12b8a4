"""A producer or a worker of rq: rq_app.py produce|work ADDRESS."""

import sys

from redis import Redis
from rq import Queue, SimpleWorker

from producer import produce, report

if __name__ == "__main__":
    connection = Redis.from_url(f"redis://{sys.argv[2]}")
    queue = Queue(connection=connection)
    if sys.argv[1] == "work":
        SimpleWorker([queue], connection=connection).work(logging_level="WARNING")
    else:
        produce(lambda job: queue.enqueue(report, "done", job, job_id=job))
