"""The jobs of kills.py for Celery. As a program, this file is the producer."""
import ast
import functools
import itertools
import os
import random
import time

import kombu
import redis
from celery import Celery
from kombu.transport.virtual import Transport

app = Celery("celery_kills", broker="redis://127.0.0.1:%s/1" % os.environ["REDIS_PORT"])
app.conf.update(task_ignore_result=True, task_publish_retry=False, worker_enable_remote_control=False, task_acks_late=True,
                broker_transport_options={"visibility_timeout": 1, "unacked_mutex_expire": 1})
# A worker would pause for two seconds after each kill.
kombu.Connection._ensure_connection = functools.partialmethod(
    kombu.Connection._ensure_connection, interval_start=0.05, interval_step=0)


def say(*words):
    os.write(1, ("%s %s %d\n" % words).encode())


def deliver(transport, message, queue, deliver=Transport._deliver):
    say("received", *ast.literal_eval(message["headers"]["argsrepr"]))
    deliver(transport, message, queue)


Transport._deliver = deliver


@app.task(name="note")
def note(queue, number):
    say("done", queue, number)


if __name__ == "__main__":
    for number in itertools.count(1):
        queue = "now" if number % 4 else "later"
        time.sleep(random.uniform(0, 2 / int(os.environ["RATE"])))
        try:
            note.apply_async([queue, number], queue=queue)
            say("added", queue, number)
        except (kombu.exceptions.OperationalError, redis.RedisError):
            pass
