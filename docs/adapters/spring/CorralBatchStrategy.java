// An example to copy into your application. Corral's tests neither compile nor run it.
//
// Spring's @CacheEvict(allEntries = true), by one command of Corral for any number of keys. Spring itself sends KEYS
// or SCAN, and then deletes each key. On a redis server, this class uses SCAN, too.
//
//   @Bean
//   RedisCacheManager cacheManager(RedisConnectionFactory factory) {
//       var writer = RedisCacheWriter.nonLockingRedisCacheWriter(factory, new CorralBatchStrategy());
//       return RedisCacheManager.builder(writer).build();
//   }
//
// From Spring Data Redis 4 on, make the writer as follows. Without immediateWrites(), Spring with Lettuce never calls
// this class, and deletes the keys one by one in the background.
//
//       var writer = RedisCacheWriter.create(factory, it -> it.batchStrategy(new CorralBatchStrategy()).immediateWrites());

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Properties;

import org.springframework.data.redis.cache.BatchStrategies;
import org.springframework.data.redis.cache.BatchStrategy;
import org.springframework.data.redis.connection.RedisConnection;

public class CorralBatchStrategy implements BatchStrategy {

    private final BatchStrategy scan = BatchStrategies.scan(1000);
    private volatile Boolean isCorral;

    /** Returns the number of deleted keys. Corral does not count them, so this returns 0 there. */
    @Override
    public long cleanCache(RedisConnection connection, String name, byte[] pattern) {
        if (!isPrefix(pattern) || !isCorral(connection)) {
            return scan.cleanCache(connection, name, pattern);
        }
        byte[] prefix = Arrays.copyOf(pattern, pattern.length - 1);
        connection.execute("INVALIDATE", "PREFIX".getBytes(StandardCharsets.US_ASCII), prefix);
        return 0;
    }

    /** Returns true if the only special character is the asterisk at the end, and something stands before it. */
    private static boolean isPrefix(byte[] pattern) {
        String text = new String(pattern, StandardCharsets.ISO_8859_1);
        return text.matches("(?s)[^*?\\[\\\\]+\\*");
    }

    private boolean isCorral(RedisConnection connection) {
        if (isCorral == null) {
            Properties server = connection.serverCommands().info("server");
            isCorral = server != null && "corral".equals(server.getProperty("server_name"));
        }
        return isCorral;
    }
}
