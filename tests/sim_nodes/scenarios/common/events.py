"""events.py - for scenarios about keyspace events during a crash."""
from workload import Gone


class Listener:
    """Subscribes again at once when its node disconnects it because of the crash, as client libraries do."""

    def __init__(self, s, k, channel):
        self.s, self.k, self.channel, self.texts = s, k, channel, []
        self.subscribe()
        self.until_closed = s.meanwhile(self.outlast_crash)

    def subscribe(self):
        self.client = self.s.client(self.k)
        self.client("SUBSCRIBE", self.channel)

    def outlast_crash(self):
        try:
            while True:
                self.texts.append(self.client.receive()[2])
        except Gone:
            self.subscribe()

    def heard(self):
        """Returns the texts of all messages so far."""
        self.until_closed()
        self.client.send(["PING"])
        return self.texts + [message[2] for message in iter(self.client.receive, ["pong", ""])]
