"""A node that stops without a drain, or together with all others and without a save-file, sets its kept keys aside."""
from last_copies import aside_files, records_in

SETUP = {"options": {"keep": "kept:*"}}


def are_set_aside(s, keys):
    written = b"".join(map(records_in, aside_files(s.nodes)))
    return all(("value of " + key).encode() in written for key in keys)


def store(s, keys):
    s.pipeline(1, (["SET", key, "value of " + key] for key in keys))
    return keys


def shut_down(s, k, how):
    s.nodes.stopping.add(k)
    s.client(k).send(["SHUTDOWN", how])
    s.until_stopped(k)


def start(s, *some):
    for k in some:
        s.start(k)
    s.until_voting()


def play(s):
    s.until_voting()
    store(s, s.some_keys_of(3, 50, "kept:unwanted:"))
    shut_down(s, 3, "NOSAVE")
    assert aside_files(s.nodes) == []
    start(s, 3)

    keys = store(s, s.some_keys_of(3, 50, "kept:forced:"))
    shut_down(s, 3, "NOW")
    assert are_set_aside(s, keys)
    start(s, 3)

    keys = store(s, ["kept:all:%d" % n for n in range(200)])
    s.stop(1, 2, 3)
    assert are_set_aside(s, keys)
    start(s, 1, 2, 3)
    assert all("To bring lost keys back" in s.ask(k, "INFO", "persistence") for k in (1, 2, 3))
