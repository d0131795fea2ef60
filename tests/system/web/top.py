"""top.py CORRAL PORT OTHER_PORT - runs `corral top` in a terminal of 80 columns. Only the first node has a client."""
import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import sys
import termios
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from lib.client import Client  # noqa: E402

corral, port, other = sys.argv[1:]
keyboard, terminal = pty.openpty()
fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
modes = termios.tcgetattr(terminal)
top = subprocess.Popen([corral, "-p", port, "top"], stdin=terminal, stdout=terminal)
try:
    client, shown, end = Client(port, raises=False), "", time.monotonic() + 60
    while not re.search(r":%s +ok +(\d{3}|[\d.]+k) .*%%\r" % other, shown):
        assert time.monotonic() < end, "the other node shows no requests: " + shown
        client.pipeline(("SET", "key:%d" % i, 1) for i in range(500))
        if select.select([keyboard], [], [], 0.2)[0]:
            shown += os.read(keyboard, 65536).decode()
    rows = [row for row in re.sub(r"\x1b\[[HJ]", "", shown).splitlines() if re.match(r"node  |127\.0\.0\.1:", row)]
    assert rows[0].endswith(" cpu") and max(map(len, rows)) <= 80, rows
    os.write(keyboard, b"q")
    assert top.wait(60) == 0
    assert termios.tcgetattr(terminal) == modes, "the terminal was not restored"
finally:
    top.kill()
