"""While a sync takes long, only replies that depend on it wait: in all protocols, and also those of reads and pops."""
import world
from machine import now, sleep

SETUP = {"has_journal": True, "workers": 2}
SYNC = 1


def play(s):
    s.store(1, ["kept:old", "page"], "old")
    writer, pusher, reader, *poppers = (s.client(1) for _ in range(5))
    memcached = s.memcached_client(1)
    for popper in poppers:
        popper.send(["BRPOP", "kept:queue", 0])
    s.until(lambda: s.info(1, "blocked_clients") == 2)
    world.set_disk(1, 0, world.ns(SYNC))
    begin = now()
    writer.send(["SET", "kept:new", "new"])
    pusher.send(["LPUSH", "kept:queue", "job", "job"])
    sleep(0.2)
    reader.send(["GET", "kept:new"])
    memcached.write("mg kept:new s")
    waits = [s.meanwhile(lambda receive=receive: (receive(), now()))
             for receive in [client.receive for client in (writer, pusher, reader, *poppers)] + [memcached.line]]
    with s.within(SYNC / 2):
        assert s.pipeline(1, [["GET", "kept:old"], ["SET", "page", "new"], ["GET", "page"]]) == ["old", "OK", "new"]
    replies, times = zip(*(wait() for wait in waits))
    assert replies == ("OK", 2, "new", ["kept:queue", "job"], ["kept:queue", "job"], "HD s3"), replies
    assert min(times) > begin + SYNC, times
