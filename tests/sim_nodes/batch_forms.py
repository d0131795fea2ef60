"""batch_forms.py - wraps a batch of requests in each form that `make compare` has."""
import sys
from pathlib import Path

from history import OK, UNKNOWN

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from compare.forms import FORMS, as_script  # noqa: E402

ALL = list(FORMS)
ATOMIC = ["MULTI", "script"]
MERGED = {("GET", 2): "MGET", ("SET", 3): "MSET", ("DEL", 2): "DEL"}  # by command and number of words


def wrap(form, requests):
    """Returns requests whose last reply answers the whole batch, or None if this form leaves the batch as it is."""
    if form == "MULTI":
        return [["MULTI"], *requests, ["EXEC"]]
    if form == "script":
        return [as_script(requests)]
    commands = {MERGED.get((words[0], len(words))) for words in requests}
    if form == "multi-key" and len(commands) == 1 and None not in commands:
        return [[*commands, *(word for words in requests for word in words[1:])]]
    return None


def part_of(o, number, key):
    """If a batch has failed, some of its requests may have been executed."""
    if o.outcome != OK:
        return o._replace(key=key, outcome=UNKNOWN)
    return o._replace(key=key, value=o.value[number] if isinstance(o.value, list) else o.value)


def send(call, form, kind, requests):
    """Returns an Operation for each request."""
    if wrapped := wrap(form, requests):
        o = call(kind, requests[0][1], *wrapped)
        return [part_of(o, number, words[1]) for number, words in enumerate(requests)]
    if form == "plain":
        return [call(kind, words[1], words) for words in requests]
    return call.pipeline([(kind, words[1], [words]) for words in requests])


def send_beside(call, form, kind, request, other):
    """Returns only the Operation of `request`. The plain form leaves out the other one."""
    if wrapped := wrap(form, [request, other]):
        return part_of(call(kind, request[1], *wrapped), 0, request[1])
    return call(kind, request[1], *[other] * (form != "plain"), request)
