"""Clients that load a key in all forms of requests, while the key moves. Keys that begin with `page` have a rule."""
import itertools

import batch_forms

NUMBERS = itertools.count()


def send(client, form, requests):
    client.pipeline(batch_forms.wrap(form, requests) or requests)


class Load:
    """A miss of a new key of node `home`, over node `entry`. If it `is_stale`, the row changes during the query."""

    def __init__(self, s, kind, home, entry, read, store, is_stale, is_pooled=False):
        self.s, self.kind, self.read, self.store, self.is_stale = s, kind, read, store, is_stale
        self.story = kind, home, entry, read, store, is_stale, is_pooled
        self.key = s.key_of(home, "%s%s:%d-" % (kind, "_pooled" * is_pooled, next(NUMBERS)))
        self.keys = [self.key, s.key_of(home % 3 + 1, "menu:")]
        self.reader = s.client(entry)
        self.writer = s.client(entry) if is_pooled else self.reader
        self.invalidate()  # this one must not count

    def invalidate(self):
        words = {"tag": ["INVALIDATE", "TAG"], "prefix": ["INVALIDATE", "PREFIX"], "key": ["INVALIDATE"]}
        self.reader(*words.get(self.kind, ["DEL"]), self.key)

    def miss(self):
        send(self.reader, self.read, [["GET", key] for key in self.keys])

    def change(self):
        if self.is_stale:
            self.invalidate()

    def fill(self):
        options = ["TAGS", self.key] * (self.kind == "tag")
        send(self.writer, self.store, [["SET", self.key, "row", *options], ["SADD", "{%s}" % self.keys[1], "tag"]])

    def is_cached(self):
        return self.reader("EXISTS", self.key) == 1

    def finish(self):
        """A stale value must be refused, and the first fresh one stored."""
        self.fill()
        if self.is_stale:
            assert not self.is_cached(), ("a stale value was stored", self.story)
            self.miss()
            self.fill()
        assert self.is_cached(), ("a fresh value was refused", self.story)
        self.reader.close()
        if self.writer is not self.reader:
            self.writer.close()


def each(loads, *steps):
    for step in steps:
        for load in loads:
            step(load)
