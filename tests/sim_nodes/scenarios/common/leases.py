"""Clients that ask for leases by name. `ask` returns true if the client has got the lease."""


class GetLease:
    def __init__(self, s, k):
        self.client = s.client(k)

    def ask(self, key):
        return self.client("GETLEASE", key)[1] == "granted"


class InTransaction(GetLease):
    def ask(self, key):
        return self.client.pipeline([["MULTI"], ["GETLEASE", key], ["EXEC"]])[-1][0][1] == "granted"


class Meta:
    def __init__(self, s, k):
        self.client = s.memcached_client(k)

    def ask(self, key):
        self.client.write("mg %s N30" % key)
        return "W" in self.client.line().split()


class MetaInPipeline(Meta):
    def ask(self, key):
        self.client.write("mg {%s}other" % key, "mg %s N30" % key)
        return self.client.line() == "EN" and "W" in self.client.line().split()


class LeaseGet(Meta):
    def ask(self, key):
        self.client.write("lease-get %s a b c" % key)
        return list(iter(self.client.line, "END"))[0].split()[2] != "1"


def teach_quick_loads(s, k, prefix):
    client = s.client(k)
    for key in s.some_keys_of(k, 10, prefix + "quick"):
        assert client("SETLEASE", key, client("GETLEASE", key)[5], "page") == "OK"
