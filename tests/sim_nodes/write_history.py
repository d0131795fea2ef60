"""write_history.py - checks that keys are as a model says, unless an upset has come since they were created."""
from history import OK, Violation
from job_history import is_upset

WRITE, LOOK = "WRITE", "LOOK"


def check(write, looks, upsets=()):
    """`write` lasts from the creation of the keys to their last change, and its value is what the model has then."""
    return [Violation(write.key, "a kept key differs from the model", [write, o]) for o in looks
            if o.outcome == OK and o.value != write.value and not is_upset(upsets, write.begin, o.end)][:1]
