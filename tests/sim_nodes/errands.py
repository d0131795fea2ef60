"""errands.py - clients that send the less common kinds of requests, so that these meet moves and faults, too.

Their replies are not judged. But they must come in time, without a needless error, and no node may crash."""
import contextlib
import hashlib

import machine
from caller import Callers
from dialects import Error, read_resp, resp
from workload import PORT

KEYS = ["errand:%d" % n for n in range(8)]
CLUSTER_CLIENT_PORT = PORT + 10000
PAUSE = 0.2  # seconds at most between two requests
BACKUP_PAUSE = 3  # seconds at most between two backups
SCRIPT = "return {redis.call('EXISTS', KEYS[1], KEYS[2]), #redis.call('KEYS', 'errand:*'), redis.call('DBSIZE')}"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
LIBRARY = "#!lua name=errands\nredis.register_function('count', function(keys) return redis.call('EXISTS', keys[1]) end)"

# Requests with a semicolon between them are sent together. A and B are two keys with strings.
ERRANDS = [
    "KEYS errand:*", "DBSIZE", "RANDOMKEY", "INFO everything", "CLUSTER NODES", "CLUSTER SHARDS", "CLIENT LIST",
    "PUBLISH errands news", "PUBSUB NUMSUB errands", "PUBSUB CHANNELS", "PUBSUB NUMPAT",
    "MSETNX A 1 B 1", "COPY A B REPLACE", "UNLINK A B", "TOUCH A B", "SET A 1 PX 100", "BITOP OR A A B",
    "MULTI; SET A 1; SET B 2; GET A; DEL B; EXEC", "MULTI; MGET A B; EXISTS A B; MSET A 1 B 2; PING; EXEC",
    "MULTI; APPEND A 1; DBSIZE; KEYS errand:*; RANDOMKEY; SCAN 0 MATCH errand:*; PUBLISH errands news; EXEC",
    "SCRIPT LOAD SCRIPT-TEXT; EVAL SCRIPT-TEXT 2 A B", "SCRIPT EXISTS " + SHA, "FUNCTION LOAD REPLACE LIBRARY-TEXT",
    "LPUSH errand:queue job; LTRIM errand:queue 0 9", "XADD errand:stream MAXLEN 9 * a 1",
    "COPY A B DB 9 REPLACE", "MOVE A 9", "CORRAL TRACE GET A", "CORRAL TRACE MSET A 1 B 2",
    "XREAD BLOCK 100 STREAMS errand:stream errand:other $ $",
]
# The client does not wait for the replies to these.
ABANDONED = ["BLPOP errand:queue 0", "BLPOP errand:queue errand:none 0", "BLMPOP 0 1 errand:queue RIGHT COUNT 2",
             "EVALSHA %s 2 A B" % SHA, "FCALL count 1 A", "MGET A B",
             "MULTI; INVALIDATE PREFIX none; DISCARD", "SORT errand:queue BY errand:*", "CLUSTER FORGET " + "0" * 40]
REDIRECTED = ["GET A", "SET A 1", "MGET A B", "MULTI; INCR A; EXEC", "CLUSTER SLOTS", "DBSIZE", "SPUBLISH A news"]


def requests_of(errand, rng):
    meant = {**dict(zip("AB", rng.sample(KEYS, 2))), "SCRIPT-TEXT": SCRIPT, "LIBRARY-TEXT": LIBRARY}
    return [[meant.get(word, word) for word in request.split()] for request in errand.split(";")]


class Errands(Callers):
    NAME = "errands"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.run(self.play, self.caller())
        self.run(self.visit, self.caller().rng, PORT, ABANDONED, PAUSE)
        self.run(self.visit, self.caller().rng, CLUSTER_CLIENT_PORT, REDIRECTED, PAUSE)
        self.run(self.visit, self.caller().rng, PORT, ["MONITOR"], PAUSE, 10)
        self.run(self.visit, self.caller().rng, PORT, ["PSUBSCRIBE errands __key*__:errand:*"], 5)
        self.run(self.back_up, self.caller().rng)

    def play(self, call):
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            errand = call.rng.choice(ERRANDS)
            call(errand, "errand:*", *requests_of(errand, call.rng))

    def visit(self, rng, port, errands, seconds, pause=PAUSE):
        """Connects, sends something, reads for a while, and disconnects."""
        while not self.over.wait(rng.uniform(0, pause)):
            limit = machine.now() + seconds
            with contextlib.suppress(OSError), machine.connect((rng.choice(self.hosts), port), seconds) as socket:
                socket.sendall(b"".join(resp(*words) for words in requests_of(rng.choice(errands), rng)))
                file = socket.makefile("rb")
                while machine.now() < limit:
                    read_resp(file)

    def back_up(self, rng):
        """Does at one node what `corral backup` does, so that its walk and its pause meet the other clients. It may
        stall during the pause, and disconnect at any step."""
        while not self.over.wait(rng.uniform(0, BACKUP_PAUSE)):
            with contextlib.suppress(OSError), machine.connect((rng.choice(self.hosts), PORT), 5) as socket:
                file = socket.makefile("rb")
                steps = ["BEGIN", "READ", "CUT 20", "CUT 0", "RESUME", "READ", "CUT 20", "FINISH", "READ", "DONE"]
                while steps and rng.random() > 0.02:
                    socket.sendall(resp("CORRAL", "BACKUP", *steps[0].split()))
                    if isinstance(reply := read_resp(file), Error):
                        break
                    if steps[0] != "READ" or reply[0] != b"0":  # the walk has ended
                        steps.pop(0)
                    machine.sleep(rng.choice([0, 0.002, 0.03]))

    def wrong(self, _):
        return []

    def summary(self):
        return "%d requests" % len(self.calls)
