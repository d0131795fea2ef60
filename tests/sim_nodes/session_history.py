"""session_history.py - checks a key of any type to which one client adds numbered members.

The client sends one request at a time. It may ADD a new member, REMOVE one that it knows, READ all of them, or DEL the
key. After a DEL, it only reads. A request with an unknown outcome may take effect at any later time.
(1) A member that was added or read stays until the client removes it. Only an upset may lose it (job_history.py).
(2) An upset loses the whole key. If an older member is still there, the key has an old value.
(3) A member that was removed or missing never comes back.
(4) No member is there twice, and none whose ADD was refused."""
from history import DEL, OK, REFUSED, Violation
from job_history import is_upset

ADD, REMOVE, READ = "ADD", "REMOVE", "READ"


def check(history, upsets=()):
    """`history` has the Operations of one key in their order. The value of a READ is a list of numbers."""
    members = Members(upsets)
    for o in history:
        if o.kind != READ:
            members.change(o)
        elif o.outcome == OK:
            if violation := members.wrong_with(o):
                return [violation]
            members.read(o)
    return []


class Members:
    def __init__(self, upsets):
        self.upsets = upsets
        self.first, self.last = {}, {}  # of each member that must be there: the first and last Operation that showed it
        self.coming = set()             # members whose ADD has an unknown outcome
        self.leaving = set()            # members whose removal has an unknown outcome
        self.gone = {}                  # the Operation that has shown it

    def change(self, o):
        if o.outcome == REFUSED:
            return
        if o.kind == ADD and o.outcome == OK:
            self.first[o.value] = self.last[o.value] = o
        elif o.kind == ADD:
            self.coming.add(o.value)
        else:
            for n in [n for n in [*self.last, *self.leaving] if o.kind == DEL or n == o.value]:
                self.last.pop(n, None)
                self.leaving.add(n)
                if o.outcome == OK:
                    self.is_gone(n, o)

    def is_gone(self, n, o):
        self.last.pop(n, None)
        self.leaving.discard(n)
        self.gone[n] = o

    def wrong_with(self, read):
        found = set(read.value)
        if len(found) < len(read.value):
            return Violation(read.key, "a change was applied twice", [read])
        if back := sorted(found & self.gone.keys()):
            return Violation(read.key, "a member is back", [self.gone[back[0]], read])
        if found - self.last.keys() - self.coming - self.leaving:
            return Violation(read.key, "a member whose write was refused", [read])
        if missing := [self.last[n] for n in self.last.keys() - found]:
            newest = max(missing, key=lambda o: o.begin)
            if not is_upset(self.upsets, newest.begin, read.end):
                return Violation(read.key, "an acknowledged change was lost", [newest, read])
            if any(self.first[n].begin <= newest.begin for n in found & self.first.keys()):
                return Violation(read.key, "a key has an old value", [newest, read])
        return None

    def read(self, o):
        for n in (self.last.keys() | self.leaving) - set(o.value):
            self.is_gone(n, o)
        for n in set(o.value) - self.leaving:
            self.coming.discard(n)
            self.first.setdefault(n, o)
            self.last[n] = o
