"""The jobs of bench/jobs/run for Celery. As a program, this file is the producer."""
import itertools
import os
import sys

from celery import Celery

JOBS = int(os.environ["JOBS"])
app = Celery("celery_jobs", broker="redis://127.0.0.1:%s/0" % os.environ["REDIS_PORT"])
app.conf.update(task_ignore_result=True)
numbers = itertools.count(1)


def count() -> None:
    if next(numbers) % JOBS == 0:
        os.write(1, b"done\n")


job = app.task(count, name="count")

if __name__ == "__main__":
    while sys.stdin.readline():
        for _ in range(JOBS):
            job.delay()
