"""Huge collections survive a planned stop, a join and a crash, while a client changes them.

They are so large that they are built while the pages of their messages are returned. A new standby gets them in pieces."""
from machine import sleep
from scenarios.common import standbys

SETUP = {**standbys.SETUP, "workers": 2, "options": {**standbys.OPTIONS, "maxmemory": "128mb", "pack": "no"}}
MEMBERS = 1100
CHANGE = """local n, text = ARGV[1], string.rep(ARGV[1] .. '.', 4000):sub(1, 4000)
redis.call('RPUSH', KEYS[1], text)
redis.call('HSETEX', KEYS[2], 'EX', 9000, 'FIELDS', 1, n, text)
redis.call('XADD', KEYS[3], 'MAXLEN', ARGV[2], n, 'job', text)
if redis.call('LLEN', KEYS[1]) > tonumber(ARGV[2]) then
    redis.call('LPOP', KEYS[1])
    redis.call('HDEL', KEYS[2], n - ARGV[2])
end"""
COUNT_RIGHT = """local right, jobs, entries = 0, redis.call('LRANGE', KEYS[1], 0, -1), redis.call('XRANGE', KEYS[3], '-', '+')
for i, job in ipairs(jobs) do
    local n = ARGV[1] - #jobs + i
    local ttl = redis.call('HTTL', KEYS[2], 'FIELDS', 1, n)[1]
    if job == string.rep(n .. '.', 4000):sub(1, 4000) and redis.call('HGET', KEYS[2], n) == job and
       entries[i][1] == n .. '-0' and entries[i][2][2] == job and ttl > 8900 and ttl <= 9000 then right = right + 1 end
end
return {right, #jobs, redis.call('HLEN', KEYS[2]), #entries}"""


class Writer:
    def __init__(self, s, k, keys):
        self.s, self.k, self.keys, self.number, self.goes_on = s, k, keys, 0, False

    def next_change(self):
        self.number += 1
        return ["EVAL", CHANGE, 3, *self.keys, self.number, MEMBERS]

    def write(self):
        client = self.s.client(self.k)
        while self.goes_on:
            assert client(*self.next_change()) is None
            sleep(0.02)

    def during(self, step):
        self.goes_on = True
        wait = self.s.meanwhile(self.write)
        step()
        self.s.until_agreed()
        self.goes_on = False
        wait()
        self.check()

    def check(self):
        assert self.s.ask(self.k, "EVAL", COUNT_RIGHT, 3, *self.keys, self.number) == [MEMBERS] * 4


def play(s):
    standbys.begin(s)
    home = 4
    tag = s.key_of(home)
    writer = Writer(s, 1, ["kept:%s:{%s}" % (kind, tag) for kind in ("list", "hash", "stream")])
    s.pipeline(home, [writer.next_change() for _ in range(MEMBERS)])
    writer.during(lambda: s.stop(home))
    writer.during(lambda: s.start(home))
    standbys.begin(s)
    standby = s.nodes.standby_of(home)
    writer.k = home
    s.stop(standby)  # the writer goes on while the next standby gets the pieces
    writer.during(lambda: (s.start(standby), s.until(lambda: s.nodes.standby_of(home) == standby), standbys.begin(s)))
    standbys.crash(s, home)
    writer.k = standby
    writer.check()
    assert not s.logged("event=client_evicted") and not s.logged("event=collection_may_lose_replica")
