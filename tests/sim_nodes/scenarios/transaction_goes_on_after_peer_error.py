"""Another node refuses KEYS in a transaction, because its reply is too long. Later requests for all nodes still work."""
from machine import ADDRESS, connect
from workload import PORT

SETUP = {"options": {"client-output-buffer-limit": "64kb"}}


def play(s):
    s.until_voting()
    joint = s.joint_node()
    other = joint % 3 + 1
    for key in s.some_keys_of(other, 100, "x" * 1000):
        s.ask(other, "SET", key, 1)
    socket = connect((ADDRESS % joint, PORT), 10)
    socket.sendall(b"MULTI\r\nKEYS *\r\nDBSIZE\r\nEXEC\r\n")
    file = socket.makefile("rb")
    keys, count = [file.readline() for _ in range(6)][-2:]
    assert keys.startswith(b"-") and count == b":100\r\n", (keys, count)
