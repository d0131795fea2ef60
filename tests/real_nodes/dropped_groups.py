"""dropped_groups.py - kept keys of which every second one is dropped by its tag or its prefix."""
import contextlib

from machines import Connection, Error

TAGS, PREFIX_LENGTHS = 400, 30


class DroppedGroups:
    def __init__(self, cluster):
        self.cluster, self.expected = cluster, {}

    def ask(self, k, requests):
        with contextlib.closing(Connection(k, 30)) as connection:
            replies = connection.pipeline(requests)
        assert not (errors := [reply for reply in replies if isinstance(reply, Error)]), errors[:3]
        return replies

    def drop_more(self, k):
        """Stores new keys and drops their groups, all through node K."""
        start = "kept:group:%d:" % len(self.expected)
        tags = [start + str(n) for n in range(TAGS)]
        prefixes = [start + "p" * n + ":" for n in range(1, PREFIX_LENGTHS + 1)]
        for name in tags + prefixes:
            self.expected.update({name + "dropped": None, "kept:stays:" + name: "v"})
        self.ask(k, [["SET", key, "v", "TAGS", tag] for name in tags + prefixes
                     for key, tag in ((name + "dropped", name), ("kept:stays:" + name, "stays"))])
        self.ask(k, [["INVALIDATE", "TAG", tag] for tag in tags] + [["INVALIDATE", "PREFIX", prefix] for prefix in prefixes])

    def check(self, k):
        replies = self.ask(k, [["GET", key] for key in self.expected])
        wrong = [(key, reply) for (key, value), reply in zip(self.expected.items(), replies) if reply != value]
        assert not wrong, "%d keys of groups are wrong, for example %s" % (len(wrong), wrong[:3])
