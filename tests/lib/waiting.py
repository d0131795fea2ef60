"""waiting.py - waits for an event instead of a time."""
import time
from collections.abc import Callable
from typing import TypeVar

TIMEOUT_S = 120
T = TypeVar("T")


def until(what: str, condition: Callable[[], T | None], seconds: float = TIMEOUT_S, pause: float = 0.05,
          ignoring: tuple[type[Exception], ...] = (), details: Callable[[], object] = str) -> T:
    """Returns the first true result of `condition`, or raises a TimeoutError with `what` and the result of `details`."""
    deadline = time.monotonic() + seconds
    while True:
        cause = None
        try:
            if result := condition():
                return result
        except ignoring as error:
            cause = error
        if time.monotonic() > deadline:
            raise TimeoutError(f"it took more than {seconds:g} s until {what}\n{details()}".strip()) from cause
        time.sleep(pause)
