"""at_terminal.py ANSWER COMMAND... - runs the command with a terminal as its input, at which ANSWER is typed."""
import os
import subprocess
import sys

keyboard, terminal = os.openpty()
os.write(keyboard, sys.argv[1].encode() + b"\n")
sys.exit(subprocess.call(sys.argv[2:], stdin=terminal))
