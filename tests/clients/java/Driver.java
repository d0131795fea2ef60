// The driver of spymemcached. tests/real_nodes/drivers.py explains what a driver does.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.concurrent.ExecutionException;
import net.spy.memcached.AddrUtil;
import net.spy.memcached.ConnectionFactoryBuilder;
import net.spy.memcached.MemcachedClient;

class Driver {
    static final long RECONNECT_MS = 1000; // the shortest delay that the library can be set to

    static String answer(MemcachedClient client, String[] words) throws ExecutionException, InterruptedException {
        if (words[0].equals("set")) {
            return client.set(words[1], 0, words[2]).get() ? "stored" : "error not stored";
        }
        Object value = client.get(words[1]);
        return value == null ? "miss" : "hit " + value;
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("net.spy.log.LoggerImpl", "net.spy.memcached.compat.log.SunLogger");
        java.util.logging.LogManager.getLogManager().reset();
        MemcachedClient client = new MemcachedClient(
            new ConnectionFactoryBuilder()
                .setOpTimeout(RECONNECT_MS + Long.parseLong(arguments[2]))
                .setMaxReconnectDelay(1)
                .build(),
            AddrUtil.getAddresses(Arrays.asList(arguments).subList(3, arguments.length)));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            try {
                System.out.println(answer(client, line.split(" ")));
            } catch (ExecutionException | RuntimeException error) {
                System.out.println("error " + error.toString().replace('\n', ' '));
            }
        }
        client.shutdown();
    }
}
