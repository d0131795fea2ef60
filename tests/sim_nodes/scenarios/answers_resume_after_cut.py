"""TCP retransmits an answer with growing pauses during a cut. Afterwards, the link does not stay silent for as long again."""
from machine import sleep


def play(s):
    s.until_voting()
    queue, worker = s.key_of(2, "queue:"), s.client(1)
    worker.send(["BLPOP", queue, 0])
    s.until(lambda: s.info(2, "blocked_clients") == 1)
    with s.cut([1], [2]):
        s.ask(2, "RPUSH", queue, "job")
        sleep(1)
        assert s.info(2, "blocked_clients") == 0
        sleep(5.5)
    with s.within(1.5):
        assert worker.receive() == [queue, "job"]
