"""admin_history.py - checks that CLIENT concerns the whole cluster.

(1) No two clients get the same id, whatever their nodes, and however often these restart.
(2) CLIENT LIST and KILL at any node reach a client, unless an upset may have cut its node off.
(3) After CLIENT PAUSE, no node acknowledges a write until its time is over, even during an upset.
(4) When a write is acknowledged, its redirected invalidation precedes the next reply of the client that gets it."""
import collections

from history import OK, Violation
from job_history import is_upset

ID_LIMIT = 10 ** 14  # larger numbers lose digits when PHP or Lua prints them
ROUNDING = 0.01      # seconds
MAX_DELAY = 5        # seconds

Pause = collections.namedtuple("Pause", "request seconds writes")


def check_ids(ids):
    first = {}
    return ([Violation(o.key, "two clients have the same id", [first[o.value], o])
             for o in ids if first.setdefault(o.value, o) is not o] +
            [Violation(o.key, "an id is out of range", [o]) for o in ids if not 0 < o.value < ID_LIMIT])


def check_reach(attempts, upsets):
    """The value of each Operation says whether it has reached the client."""
    return [Violation(o.key, "a command has missed a client of another node", [o]) for o in attempts
            if o.outcome == OK and not o.value and not is_upset(upsets, o.begin, o.end)]


def check_redirects(writes):
    """The value of each write says for how long replies have overtaken its invalidation, or is None if none has."""
    return [Violation(o.key, "a redirected invalidation is missing", [o]) for o in writes if o.value is not None]


def check_pause(pause):
    request = pause.request
    return [Violation(o.key, "a write has passed CLIENT PAUSE", [request, o]) for o in pause.writes
            if request.outcome == o.outcome == OK and request.end <= o.begin
            and o.end < request.begin + pause.seconds - ROUNDING]
