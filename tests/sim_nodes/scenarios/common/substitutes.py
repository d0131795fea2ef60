"""substitutes.py - node 1 runs without its files for a while, as if its volume were not mounted."""
import contextlib
import pathlib

from machine import sleep


@contextlib.contextmanager
def overwritten_keys_of(s, k):
    """Node K is cut off while the substitute gives its keys new values. Yields these keys while K is still cut off. Node 1
    is then down, and has its old files again."""
    keys = s.some_keys_of(k, 50, "kept:")
    s.store(k, keys, "old")
    sleep(1)
    s.nodes.kill(1)
    files = {path: path.read_bytes() for path in pathlib.Path(s.nodes.folder).glob("state.1*")}
    with s.cut([k], [other for other in s.nodes.places if other != k]):
        s.nodes.replace_machine(1)
        s.start(1)
        s.until_agreed(*(other for other in s.nodes.running() if other != k))
        s.store(1, keys, "new")
        s.nodes.kill(1)
        sleep(8)
        for path, content in files.items():
            path.write_bytes(content)
        yield keys


def check(s, k, keys):
    s.until_agreed()
    assert "old" not in s.read(k, keys)
