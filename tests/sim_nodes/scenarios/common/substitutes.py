"""substitutes.py - node 1 runs without its files for a while, as if its volume were not mounted."""
import contextlib

from machine import now, sleep

LONGEST_WAIT = 45  # seconds; longer than the cluster waits for any node


class Keys:
    """Kept keys of node K."""

    def __init__(self, s, k):
        self.s, self.k, self.names, self.is_overwritten = s, k, s.some_keys_of(k, 50, "kept:"), False
        s.store(k, self.names, "old")
        sleep(1)

    @contextlib.contextmanager
    def substituted(self, meets_all=False):
        """Node K is cut off while the substitute tries to overwrite its keys. Yields while K is still cut off. Node 1 is then
        down, and has its old files again. With `meets_all`, the cut begins only when the substitute votes."""
        s = self.s
        s.nodes.kill(1)
        with contextlib.ExitStack() as cut:
            with s.nodes.unmounted(1):
                if meets_all:
                    s.start(1)
                    s.until_voting()
                cut.enter_context(s.cut([self.k]))
                s.start(1)
                limit, others = now() + LONGEST_WAIT, set(s.nodes.running()) - {self.k}
                s.until(lambda: now() > limit or s.agree(*others), 2 * LONGEST_WAIT, look=0.5)
                self.is_overwritten = s.agree(*others)
                if self.is_overwritten:
                    s.store(1, self.names, "new")
            sleep(8)
            yield

    def values(self):
        self.s.until_agreed()
        return set(self.s.read(self.k, self.names))
