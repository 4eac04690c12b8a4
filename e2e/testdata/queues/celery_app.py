"""A producer or a worker of Celery: celery_app.py produce|work ADDRESS."""

import sys

from celery import Celery

from producer import produce, report

if __name__ == "__main__":
    url = f"redis://{sys.argv[2]}"
    app = Celery(broker=url, backend=url)
    app.conf.task_acks_late = True
    task = app.task(name="report")(report)
    if sys.argv[1] == "work":
        app.worker_main(["--quiet", "worker", "--pool=threads", "--concurrency=2"])
    else:
        produce(
            lambda job: task.apply_async(("done", job), task_id=job, ignore_result=True)
        )
