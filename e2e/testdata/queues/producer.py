"""What the programs for rq and Celery share."""

import itertools
import os
import time
from collections.abc import Callable

JOBS = 1000


def report(event: str, job: str) -> None:
    """Print a line for the test, also if a worker has replaced sys.stdout."""
    os.write(1, f"\n{event} {job}\n".encode())


def produce(enqueue: Callable[[str], object]) -> None:
    """Enqueue jobs until enough are acknowledged. One that fails is not repeated."""
    acknowledged = 0
    for number in itertools.count():
        try:
            enqueue(f"job-{number}")
        except Exception:  # noqa: BLE001
            time.sleep(0.1)
            continue
        report("acknowledged", f"job-{number}")
        acknowledged += 1
        if acknowledged == JOBS:
            return
        time.sleep(0.005)
