"""A client hangs up in BLPOP just when another thread takes an element for it. It gets the element, or the list keeps it."""
import random

from machine import sleep

SETUP = {"nodes": 1, "workers": 2, "preempt_one_in": 8, "preempt_max": 0.02}
ROUNDS = 500


def play(s):
    producer, delays = s.client(1), random.Random(1)
    for _ in range(ROUNDS):
        client = s.client(1)
        client.send(["BLPOP", "queue", 0])
        sleep(0.05)
        producer.send(["LPUSH", "queue", "job"])
        sleep(delays.uniform(0, 0.003) * delays.random())
        client.socket.shut_down()
        assert producer.receive() == 1
        assert client.rest().count("job") + producer("DEL", "queue") == 1
        client.close()
