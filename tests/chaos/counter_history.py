"""counter_history.py - checks pairs of counters that a script increments together.

Each pair has one client, which sends one request at a time. The requests of a pair are numbered from 0.
* COUNT increments both counters. If one is missing, it begins a new *life* at 1, which has the number of this request.
  The value of the operation has the life and the count of each counter.
* DROP deletes both (INVALIDATE).

So:
(1) Within a life, each COUNT adds 1. A COUNT with an unknown outcome may do so at any later time, but only once.
(2) A life that has ended never comes back. An acknowledged DROP ends it.
(3) A life ends only by a DROP, or in an upset (job_history.py).
(4) A script changes both counters, or none."""
from history import OK, UNKNOWN, Violation
from job_history import is_upset

COUNT, DROP = "COUNT", "DROP"


def check(history, upsets=()):
    """Returns all violations. `history` has the Operations of one pair in their order."""
    found, counters, before = [], [Counter(history, upsets), Counter(history, upsets)], None
    for number, o in enumerate(history):
        if o.kind != COUNT or o.outcome != OK:
            for counter in counters:
                counter.note(o)
            continue
        faults = {counter.counted(number, *value) for counter, value in zip(counters, o.value)} - {None}
        if before is not None and not faults and is_half_done(history[before].value, o.value):
            faults = {"a script changed only one of its keys"}
        found += [Violation(o.key, why, history[before or 0:number][-4:] + [o]) for why in sorted(faults)]
        before = number
    return found


def is_half_done(before, after):
    steps = [count - old_count for (old_life, old_count), (life, count) in zip(before, after) if life == old_life]
    return len(set(steps)) > 1


class Counter:
    def __init__(self, history, upsets):
        self.history, self.upsets = history, upsets
        self.life, self.count, self.seen = None, 0, None  # seen: the begin of the COUNT that has returned them
        self.ended = set()                                # lives
        self.late_counts = self.late_drops = 0            # requests that may still take effect

    def note(self, o):
        """Notes a DROP, or a COUNT without a value."""
        if o.kind == COUNT:
            self.late_counts += o.outcome == UNKNOWN
        elif o.outcome == OK:
            self.ended.add(self.life)
        else:  # also after an error, because some nodes may have done their part
            self.late_drops += 1

    def counted(self, number, life, count):
        """Notes the reply to a COUNT, and returns what is wrong with it, or None."""
        o = self.history[number]
        skipped = count - 1 - (self.count if life == self.life else 0)
        why = None
        if life in self.ended:
            why = "a counter came back after it was replaced or deleted"
        elif skipped < 0:
            why = "a counter went back, or did not count"
        elif skipped > self.late_counts or life not in (self.life, number) and not self.is_unknown(life, number):
            why = "a counter counted a request twice, or one that was refused"
        else:
            self.late_counts -= skipped
            if life != self.life and not self.may_be_gone(o):
                why = "a counter was lost"
        self.ended.add(self.life)
        self.ended.discard(life)
        self.life, self.count, self.seen = life, count, o.begin
        return why

    def is_unknown(self, life, number):
        return 0 <= life < number and self.history[life].kind == COUNT and self.history[life].outcome == UNKNOWN

    def may_be_gone(self, o):
        if self.life is None or self.life in self.ended or is_upset(self.upsets, self.seen, o.end):
            return True
        if self.late_drops == 0:
            return False
        self.late_drops -= 1
        return True
