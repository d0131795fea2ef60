"""connection.py - the client of scenarios. It talks to one node, in RESP2, RESP3 or lines of text."""
from machine import ADDRESS
from workload import Client, Gone


class Connection(Client):
    """Call it with the words of a request, or use `send` and `receive`. An error raises Gone."""

    def __init__(self, k, port, timeout):
        super().__init__(0, [port], [ADDRESS % k], timeout)
        self.connect()

    def pipeline(self, requests):
        requests = list(requests)
        self.send(*requests)
        return [self.receive() for _ in requests]

    def reply(self):
        """Like `receive`, but returns an error as a text that begins with a minus sign."""
        try:
            return self.receive()
        except Gone as error:
            if self.file is None:
                raise
            return "-%s" % error

    def error(self, *words):
        """Sends the request, if there is one, and returns the text of the next reply, which must be an error."""
        if words:
            self.send(words)
        reply = self.reply()
        assert str(reply).startswith("-"), "%r is no error" % (reply,)
        return reply[1:]

    def write(self, *lines):
        self.or_gone(self.socket.sendall, "".join(line + "\r\n" for line in lines).encode())

    def line(self):
        line = self.or_gone(self.file.readline)
        assert line.endswith(b"\r\n"), "the connection is closed"
        return line[:-2].decode()

    def rest(self):
        """Returns the lines that arrive until the node closes the connection."""
        return self.or_gone(self.file.read).decode(errors="replace").splitlines()

    def close(self):
        self.socket.close()
