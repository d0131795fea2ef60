"""split_tags.py - two keys with one hash tag, of which the joint node has only one."""
import itertools

from scenarios.common.scripts import FINAL, first_run

NUMBERS = itertools.count()


def roles(s):
    """Returns the joint node, and the two others."""
    joint = s.joint_node()
    return joint, *(k for k in (1, 2, 3) if k != joint)


def borrow(client, key):
    client("EVAL", "return 1", 2, key, "{06S}")


def split_pair(s, home, prefix=""):
    """Returns a key that is at its home, and one that is away. Both have the value 0."""
    tag = s.key_of(home, "tag:%d:" % next(NUMBERS))
    keys = ["%s{%s}:%s" % (prefix, tag, name) for name in ("home", "away")]
    s.store(home, keys, 0)
    borrow(s.client(s.joint_node()), keys[1])
    return keys


def script_requests(client, form, declared, undeclared):
    """Returns requests that increment both keys with a script that no node has run yet. They reply the difference."""
    text = FINAL + "local first = redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1]) - first"
    return first_run(client, form, text, declared, undeclared)
