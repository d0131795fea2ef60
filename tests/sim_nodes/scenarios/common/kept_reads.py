"""kept_reads.py - reads of all kinds, for scenarios in which a kept key cannot be reached."""
import base64

from dialects import DIALECTS
from history import GET, MISS, OK

# K is the kept key. C is a cache key of the same node, and L one of the client's node.
RESP = ["GET K", "EXISTS K", "TTL K", "TYPE K", "STRLEN K", "DUMP K", "HGETALL K", "LLEN K", "SISMEMBER K m", "ZSCORE K m",
        "SSCAN K 0", "XRANGE K - +", "XREAD STREAMS K 0", "XREADGROUP GROUP g c STREAMS K >", "BF.EXISTS K m", "GETLEASE K",
        "GETLEASE K WAIT 100", "MGET K", "MGET C K", "MGET L K", "EXISTS L K", "SUNION L K",
        "EVAL_RO return(redis.call('GET',KEYS[1])) 1 K", "EVAL_RO return(redis.call('GET',ARGV[1])) 1 C K",
        "EVAL_RO return(redis.call('GET',ARGV[1])) 0 K", "MULTI; GET K; EXEC", "MULTI; GET L; GET K; EXEC",
        "MULTI; MGET L K; EXEC", "MULTI; GET L; MGET C K; EXEC", "BLPOP K 0.1", "BRPOP L K 0.1",
        "BLMOVE K L LEFT LEFT 0.1", "BZMPOP 0.1 1 K MIN", "XREAD BLOCK 100 STREAMS K 0",
        "XREADGROUP GROUP g c BLOCK 100 STREAMS K >"]
TEXT = ["get K", "gets L K", "get K noreply", "gat 0 L K", "mg K v", "mg K v q", "mg B b v", "me K"]


def all_fail(s, k, kept, cached, local):
    """Sends all reads to node K at the same time. Each one must get an error."""
    names = {"K": kept, "C": cached, "L": local, "B": base64.b64encode(kept.encode()).decode()}

    def words(request):
        return [names.get(word, word) for word in request.split()]

    def resp(requests):
        client, requests = s.client(k), [words(request) for request in requests.split(";")]
        client.send(*requests)
        return [client.reply() for _ in requests][-1]

    def text(request):
        client = s.memcached_client(k)
        client.write(" ".join(words(request)), "mn")
        return client.line()

    def binary(_):
        client = s.memcached_client(k)
        client.socket.sendall(DIALECTS["binary"].request(GET, kept, b""))
        outcome, _ = DIALECTS["binary"].read(GET, client.file)
        return outcome if outcome in (OK, MISS) else "SERVER_ERROR"

    replies = {request: s.meanwhile(lambda send=send, request=request: str(send(request)))
               for send, requests in [(resp, RESP), (text, TEXT), (binary, ["binary"])] for request in requests}
    wrong = {request: reply() for request, reply in replies.items() if not reply().startswith(("-CLUSTERDOWN", "SERVER_ERROR"))}
    assert not wrong, wrong
