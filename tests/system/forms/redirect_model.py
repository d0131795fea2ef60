"""redirect_model.py - searches the redirect lease of server/push/tracking_peers.h, and some wrong variants of it.

A client of the reader's node tracks a key, and redirects the invalidation to a listener at another node. The key is at a third
node, its home, or at the reader's node. Any step may be late by any time. When the write has been acknowledged, the listener's
node must have the invalidation, or no lease."""
import collections

MISTAKES = ["own leases are ignored", "unconfirmed invalidations are ignored", "lost links are ignored",
            "the stream's deadline is ignored", "a stream that was given up is ignored", "the listener counts from the answer"]
LEASE, END, NEVER = 2, 3, 99  # ticks
INVALID = -1                  # on the home's link, beside the times of answered questions

State = collections.namedtuple(
    "State", "now granted link asked own held lost place gives_up waits_until question answer listens_until",
    defaults=[0, LEASE, (), None, LEASE, NEVER, NEVER, None, NEVER, None, None, None, 0])


def home_steps(s, is_local):
    if s.waits_until is None and is_local:
        yield s._replace(waits_until=NEVER, place="inbox")
    elif s.waits_until is None:
        yield s._replace(waits_until=s.granted, link=(*s.link, INVALID) if s.own != NEVER else ())
    if s.asked is not None:
        yield s._replace(granted=s.now + LEASE, link=(*s.link, s.asked), asked=None)


def reader_steps(s):
    if s.own != NEVER:
        yield s._replace(own=NEVER, lost=min(s.own, s.held), held=NEVER, link=(), asked=None, place=s.place or "inbox")
    if s.own != NEVER and s.asked is None and set(s.link) <= {INVALID}:
        yield s._replace(asked=s.now)
    if s.link and s.link[0] == INVALID:
        yield s._replace(link=s.link[1:], held=s.own, place="inbox")
    elif s.link:
        yield s._replace(link=s.link[1:], own=s.link[0] + LEASE)
    if s.gives_up == NEVER:  # a published message may have stalled the stream before
        yield s._replace(gives_up=s.now + LEASE)
    if s.place == "inbox":
        yield s._replace(place="stream", gives_up=min(s.gives_up, s.now + LEASE))
    if s.place == "stream" and s.now >= s.gives_up:
        yield s._replace(place="given up", held=NEVER, lost=NEVER, waits_until=s.waits_until and 0)


def promise(s, mistake):
    limits = {"own leases are ignored": s.own, "unconfirmed invalidations are ignored": s.held, "lost links are ignored": s.lost,
              "the stream's deadline is ignored": s.gives_up if s.place != "given up" else NEVER,
              "a stream that was given up is ignored": 0 if s.place == "given up" else NEVER}
    return max(0, min(s.now + LEASE, *(until for name, until in limits.items() if name != mistake)) - s.now)


def listener_steps(s, mistake):
    if s.question is None:
        yield s._replace(question=s.now)
    elif s.answer is None:
        yield s._replace(answer=promise(s, mistake))
    else:
        since = s.now if mistake == "the listener counts from the answer" else s.question
        yield s._replace(question=None, answer=None, listens_until=max(s.listens_until, since + s.answer))


def finds_anomaly(is_local, mistake):
    """The invalidation never arrives here, because nothing can go wrong afterwards."""
    todo, seen = [State()], set()
    while todo:
        s = todo.pop()
        if s.waits_until is not None and s.waits_until <= s.now < s.listens_until:
            return True
        ticks = [s._replace(now=s.now + 1)] if s.now < END else []
        new = {*ticks, *home_steps(s, is_local), *reader_steps(s), *listener_steps(s, mistake)} - seen
        seen |= new
        todo += new
    return False


def is_wrong(mistake):
    return finds_anomaly(True, mistake) or finds_anomaly(False, mistake)


assert not is_wrong(None)
for planted in MISTAKES:
    assert is_wrong(planted), "not found: " + planted
