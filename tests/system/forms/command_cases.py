"""command_cases.py - a use of each command that sim_nodes/write_cases.py lacks, in the notation of that file."""

READS = {
    "string": ["GET K", "MGET K N J", "STRLEN K", "DIGEST K", "GETRANGE K 1 2", "SUBSTR K 1 2", "LCS K J", "GETBIT K 1",
               "BITCOUNT K", "BITPOS K 1", "BITFIELD_RO K GET u8 0", "EXISTS K N J", "TYPE K", "TOUCH K N J", "TTL K", "PTTL K",
               "EXPIRETIME K", "PEXPIRETIME K", "OBJECT ENCODING K", "MEMORY USAGE N", "KEYS K", "SCAN 0", "SCAN 0 TYPE string",
               "RANDOMKEY", "DBSIZE", "CORRAL WHY K", "SELECT OTHER; SET K other; MGET K J; SELECT 0; GET K",
               "GET J; SELECT OTHER; MGET K J; SELECT 99; GET K; SELECT 0; MGET K J",
               "EVAL return(1) 0", "EVAL return(redis.call('GET',ARGV[1])) 0 K",
               "EVAL_RO return(redis.call('GET',KEYS[2])) 2 K J", "EVALSHA SHA 1 K", "EVALSHA_RO SHA 0", "FCALL one 1 K",
               "FCALL_RO one 0"],
    "hyperloglog": ["PFCOUNT K", "PFCOUNT K J"],
    "hash": ["HGET K a", "HMGET K a x", "HGETALL K", "HKEYS K", "HVALS K", "HLEN K", "HSTRLEN K a", "HEXISTS K a", "HRANDFIELD K",
             "HSCAN K 0", "HTTL K FIELDS 1 a", "HPTTL K FIELDS 1 a", "HEXPIRETIME K FIELDS 1 a", "HPEXPIRETIME K FIELDS 1 a"],
    "set": ["SMEMBERS K", "SISMEMBER K a", "SMISMEMBER K a x", "SCARD K", "SRANDMEMBER K", "SSCAN K 0", "SUNION K J",
            "SINTER K J", "SDIFF K J", "SINTERCARD 2 K J"],
    "list": ["LLEN K", "LRANGE K 0 -1", "LINDEX K 1", "LPOS K c", "SORT_RO K ALPHA", "GET K"],
    "sorted": ["ZSCORE K a", "ZMSCORE K a x", "ZCARD K", "ZCOUNT K 1 2", "ZRANGE K 0 -1", "ZRANGEBYSCORE K 1 2",
               "ZRANGEBYLEX K - +", "ZREVRANGE K 0 1", "ZREVRANGEBYSCORE K 2 1", "ZREVRANGEBYLEX K + -", "ZLEXCOUNT K - +",
               "ZRANK K b", "ZREVRANK K a", "ZSCAN K 0", "ZRANDMEMBER K", "ZUNION 2 K J", "ZINTER 2 K J", "ZDIFF 2 K N",
               "ZINTERCARD 2 K J"],
    "geo": ["GEOPOS K a", "GEOHASH K a", "GEODIST K a b", "GEOSEARCH K FROMMEMBER a BYRADIUS 1 km", "GEORADIUS_RO K 1 1 1 km",
            "GEORADIUSBYMEMBER_RO K a 1 km"],
    "stream": ["XLEN K", "XRANGE K - +", "XREVRANGE K + -", "XREAD STREAMS K 0", "XREAD BLOCK 1 STREAMS K J 0 0", "XPENDING K g",
               "XINFO STREAM K FULL"],
    "bloom": ["BF.EXISTS K a", "BF.MEXISTS K a b", "BF.CARD K", "BF.INFO K"],
    "counting": ["QF.COUNT K a", "QF.EXISTS K a", "QF.INFO K"],
}

WITHOUT_KEYS = [
    "PING", "ECHO a", "TIME", "INFO memory", "UNWATCH", "AUTH USER any", "HELLO", "HELLO 2",
    "CLIENT SETNAME K; CLIENT GETNAME", "CLIENT ID", "CLIENT TRACKING OFF", "WAIT 0 0", "WAITAOF 0 0 0", "COMMAND COUNT",
    "CONFIG GET maxmemory", "CONFIG SET slowlog-max-len 100", "DEBUG SLEEP 0", "SCRIPT LOAD return(2)", "SCRIPT EXISTS SHA",
    "FUNCTION LIST", "PUBLISH nobody a", "SPUBLISH nobody a", "PUBSUB CHANNELS", "PUBSUB NUMSUB news", "PUBSUB NUMPAT",
    "SUBSCRIBE a; UNSUBSCRIBE a", "PSUBSCRIBE a; PUNSUBSCRIBE a", "SSUBSCRIBE a; SUNSUBSCRIBE a", "SLOWLOG RESET", "HOTKEYS HELP",
    "LATENCY LATEST", "MEMORY STATS", "NODES", "CLUSTER KEYSLOT a", "ASKING", "READONLY", "READWRITE", "ROLE", "REPLICAOF NO ONE",
    "SLAVEOF NO ONE", "BGREWRITEAOF", "LASTSAVE", "LOLWUT", "MODULE LIST", "ACL WHOAMI", "SWAPDB 5 6", "FLUSHDB", "FLUSHALL",
]

NOT_SENT = {
    **dict.fromkeys(["MULTI", "EXEC", "WATCH"], "the forms consist of it"),
    **dict.fromkeys(["DISCARD", "QUIT", "RESET", "SHUTDOWN", "SAVE"], "no transaction or script can contain it"),
    "MONITOR": "it ends the exchange of requests and replies",
    "BGSAVE": "its reply depends on whether the last one has ended",
}

# Only the type of these replies is compared. They are random, or describe the time, the connection or the server.
VARYING = {"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "RANDOMKEY", "SCAN", "DBSIZE", "GETLEASE", "XINFO", "CORRAL",
           "TIME", "INFO", "HELLO", "CLIENT ID", "MEMORY STATS", "NODES", "LASTSAVE", "LOLWUT", "DUMP", "BF.SCANDUMP"}

# What three nodes refuse in a transaction or script although one accepts it, by the beginning of the request.
REFUSED = {
    **dict.fromkeys(["FLUSHALL", "FLUSHDB", "INVALIDATEGROUP", "INVALIDATE PREFIX"], "it may have to wait for a failover"),
    **dict.fromkeys(["AUTH", "HELLO 2", "CLIENT TRACKING"], "other nodes use the settings that the connection had at MULTI"),
    "SWAPDB": "nodes cannot swap at the same moment, so it is refused in all forms",
}
