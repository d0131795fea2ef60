"""polling.py - the requests of the Node.js hook, for the threads of one process. See server/herd/loads/polls.h."""
import collections

from machine import now, sleep

POLL = 0.02  # seconds
READS = 3
TURN_ON = ["CLIENT", "POLLING", "ON"]


def text_of(word):
    return word.decode() if isinstance(word, bytes) else word


class Poller:
    """`send(*words)` returns the reply, or raises OSError."""

    def __init__(self):
        self.tokens = collections.defaultdict(list)  # of the open misses: None without a lease, and 0 if it is not counted

    def after_miss(self, send, key):
        """Returns the value, or None if the caller has to load it."""
        began, reads, words = now(), 0, ("POLL", 0)
        try:
            while (state := text_of((lease := send("GETLEASE", key, *words))[1])) in ("filling", "ready"):
                if state == "filling":
                    sleep(POLL)
                elif (value := send("GET", key)) is not None:
                    return value
                reads += state == "ready"
                words = ("POLL", max(1, round(1000 * (now() - began)))) if reads < READS else ("MISSED",)
            token = int(lease[5]) or None
        except OSError:
            token = 0
        tokens = self.tokens[key]
        tokens[:] = [0 if 0 in (token, *tokens) else None if tokens else token] * (len(tokens) + 1)
        return None

    def token_for(self, key):
        """Returns the words to add to a SET."""
        token = self.tokens[key].pop() if self.tokens[key] else None
        return [] if token is None else ["LEASE", token]
