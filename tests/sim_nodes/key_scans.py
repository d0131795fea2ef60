"""key_scans.py - a client that scans the keys of the cluster while a script moves some. scan_history.py has the rules."""
from caller import Callers
from history import OK, SET
from job_history import is_upset
from scan_history import check_members

KEYS = ["listed:%d" % n for n in range(60)]
PAUSE = 0.1  # seconds at most between two calls
TOUCH = "for _, key in ipairs(KEYS) do redis.call('SETRANGE', key, 0, 'y') end"


class KeyScans(Callers):
    NAME = "key_scans"

    def __init__(self, *scene):
        super().__init__(*scene)
        self.scans = []  # for each one: when its keys were stored, the keys, and its calls
        self.count = self.rng.choice([100, 300] if self.plan.is_full else [5, 20, 1000])
        self.run(self.play, self.caller())
        self.run(self.move, self.caller())

    def play(self, call):
        while not self.over.wait(PAUSE):
            writes = call.pipeline([(SET, key, [["SET", key, "x"]]) for key in KEYS])
            if calls := self.scan(call):
                self.scans.append((writes[0].begin, {o.key for o in writes if o.outcome == OK}, calls))

    def scan(self, call):
        calls, cursor = [], b"0"
        while not self.over.wait(call.rng.uniform(0, PAUSE)):
            if call.rng.random() < 0.2:
                call.close()  # a cursor is valid at each node
            o = call("SCAN", "listed:*", ["SCAN", cursor, "MATCH", "listed:*", "COUNT", self.count])
            if o.outcome == OK:
                cursor = o.value[0]
                calls.append(o._replace(value=[key.decode() for key in o.value[1]]))
                if cursor == b"0":
                    return calls
        return None

    def move(self, call):
        while not self.over.wait(call.rng.uniform(0, 1)):
            call("EVAL", "listed:*", ["EVAL", TOUCH, 6, *call.rng.sample(KEYS, 6)])

    def wrong(self, upsets):
        """While slots move, a scan may leave out their keys (docs/GUARANTEES.md)."""
        unsure = upsets + self.weather.moves
        return [violation for begin, stored, calls in self.scans
                for violation in check_members(calls, set() if is_upset(unsure, begin, calls[-1].end) else stored, set(KEYS))]
