// spymemcached: everything that a cache is used for, with the text protocol and the binary one.
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import net.spy.memcached.CASResponse;
import net.spy.memcached.ConnectionFactoryBuilder;
import net.spy.memcached.ConnectionFactoryBuilder.Protocol;
import net.spy.memcached.MemcachedClient;

class Spymemcached {
    static int failures;
    static Protocol protocol;

    static void same(String what, Object got, Object wanted) {
        if (!Objects.deepEquals(got, wanted)) {
            failures++;
            System.out.println(protocol + ": " + what + ": got " + got + ", wanted " + wanted);
        }
    }

    static void oneKey(MemcachedClient client) throws Exception {
        same("get of a missing key", client.get("one"), null);
        same("replace of a missing key", client.replace("one", 100, "value").get(), false);
        same("add", client.add("one", 100, "value").get(), true);
        same("add of an existing key", client.add("one", 100, "other").get(), false);
        same("append", client.append("one", "s").get(), true);
        same("get", client.get("one"), "values");
        long cas = client.gets("one").getCas();
        same("cas", client.cas("one", cas, "new"), CASResponse.OK);
        same("cas after a change", client.cas("one", cas, "late"), CASResponse.EXISTS);
        same("touch", client.touch("one", 200).get(), true);
        same("delete", client.delete("one").get(), true);
        same("delete of a missing key", client.delete("one").get(), false);
        same("incr with a default", client.incr("counter", 1, 10), 10L);
        same("decr stops at zero", client.decr("counter", 11), 0L);
    }

    // The client keeps the type of a value, and whether it is compressed, in the flags.
    static void values(MemcachedClient client) throws Exception {
        byte[] random = new byte[900_000];
        new Random(1).nextBytes(random);
        for (Object value : List.of(42L, true, "größe".repeat(10_000), random, new ArrayList<>(List.of(1, "two")))) {
            client.set("typed", 100, value);
            same(value.getClass().getSimpleName(), client.get("typed"), value);
        }
    }

    // The client merges the requests that wait for its connection. With the binary protocol, they become quiet ones.
    static void manyKeys(MemcachedClient client) {
        List<String> keys = new ArrayList<>(List.of("nowhere"));
        for (int i = 0; i < 300; i++) {
            client.set("key:" + i, 100, i);
            keys.add("key:" + i);
        }
        Map<String, Object> found = client.getBulk(keys);
        same("getBulk", found.size(), 300);
        found.forEach((key, value) -> same("getBulk", "key:" + value, key));
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("net.spy.log.LoggerImpl", "net.spy.memcached.compat.log.SunLogger");
        java.util.logging.LogManager.getLogManager().reset();
        InetSocketAddress address = new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("MEMCACHE_PORT")));
        for (Protocol each : Protocol.values()) {
            protocol = each;
            MemcachedClient client = new MemcachedClient(
                new ConnectionFactoryBuilder().setProtocol(protocol).setOpTimeout(60_000).setShouldOptimize(true)
                    .setDaemon(true).build(),
                List.of(address));
            oneKey(client);
            values(client);
            manyKeys(client);
            same("flush", client.flush().get(), true);
            same("get after flush", client.get("key:1"), null);
            client.shutdown();
        }
        System.exit(failures > 0 ? 1 : 0);
    }
}
