<?php
// Laravel's cache, kept by Corral. https://laravel.com/docs/cache#cache-tags
//
// Corral keeps the tags together with the value. So Cache::tags('shoes')->flush() is one short command for any number
// of items, a tag needs no list of its items, and no request reads the tags. On a redis server, this class does exactly
// what RedisStore does.

namespace Corral\Laravel;

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\TaggedCache;
use Illuminate\Cache\TagSet;
use Illuminate\Redis\Connections\PhpRedisClusterConnection;
use Illuminate\Redis\Connections\PhpRedisConnection;
use Illuminate\Redis\Connections\PredisClusterConnection;

class CorralStore extends RedisStore
{
    /** Full names of the tags that the values of this store get. */
    protected $tags = [];

    /** @var bool|null */
    protected $isCorral;

    /**
     * Makes a store from its entry in config/cache.php, as Laravel does for the driver "redis". If the entry names no
     * connections, it gets those of Laravel's default configuration, where flush() does not reach the locks.
     */
    public static function fromConfig($redis, array $config, $prefix = '', $serializableClasses = null)
    {
        $store = new static($redis, $config['prefix'] ?? $prefix, $config['connection'] ?? 'cache', $serializableClasses);

        return $store->setLockConnection($config['lock_connection'] ?? $config['connection'] ?? 'default');
    }

    public function tags($names)
    {
        $names = is_array($names) ? $names : func_get_args();
        if (! $this->isCorral()) {
            return parent::tags($names);
        }
        $store = clone $this;
        $store->tags = $this->tagNames($names);

        $set = new class($store, $names) extends TagSet
        {
            public function tagId($name)
            {
                return 'tag:'.$name; // Laravel reads a random number here, which changes with each flush
            }

            public function reset()
            {
                $this->store->dropTags();
            }

            public function flush()
            {
                $this->store->dropTags();
            }

            public function resetTag($name)
            {
                $this->flushTag($name);

                return $this->tagId($name);
            }

            public function flushTag($name)
            {
                $this->store->dropTags([$name]);
            }
        };

        return new class($store, $set) extends TaggedCache
        {
            /** Corral keeps no lists of items, so none of them has stale entries. */
            public function flushStale()
            {
                return true;
            }
        };
    }

    /** Drops all items that have one of these tags. The default is the tags of this store. */
    public function dropTags(?array $names = null)
    {
        $tags = $names === null ? $this->tags : $this->tagNames($names);
        if ($tags && ! $this->send('INVALIDATE', 'TAG', ...$tags)) {
            throw new \RuntimeException('Corral has not dropped the tags. Try again.');
        }
    }

    public function put($key, $value, $seconds)
    {
        return $this->tags ? $this->set($key, $value, 'EX', (int) max(1, $seconds)) : parent::put($key, $value, $seconds);
    }

    public function add($key, $value, $seconds)
    {
        return $this->tags ? $this->set($key, $value, 'EX', (int) max(1, $seconds), 'NX') : parent::add($key, $value, $seconds);
    }

    public function forever($key, $value)
    {
        return $this->tags ? $this->set($key, $value) : parent::forever($key, $value);
    }

    public function increment($key, $value = 1)
    {
        return $this->tagged($key, parent::increment($key, $value));
    }

    public function decrement($key, $value = 1)
    {
        return $this->tagged($key, parent::decrement($key, $value));
    }

    /** Stores a value with its tags in one step, so that no flush comes between them. */
    protected function set($key, $value, ...$options)
    {
        $connection = $this->connection();
        $value = method_exists($this, 'connectionAwareSerialize')
            ? $this->connectionAwareSerialize($value, $connection) : $this->serialize($value);
        if (method_exists($connection, 'pack')) { // compression and serializers of phpredis
            $value = $connection->pack([$value])[0];
        }

        return (bool) $this->send('SET', $this->full($key), $value, ...$options, ...['TAGS'], ...$this->tags);
    }

    protected function tagged($key, $result)
    {
        if ($this->tags) {
            $this->send('TAG', $this->full($key), ...$this->tags);
        }

        return $result;
    }

    /** Sends a command. An error has the same effect as for Laravel's own commands. */
    protected function send(...$words)
    {
        $connection = $this->connection();
        if ($connection instanceof PhpRedisConnection) {
            return $connection->executeRaw($words);
        }
        $failed = false;
        $reply = $connection->command('executeRaw', [$words, &$failed]); // Predis returns an error as a string
        if ($failed) {
            throw new \Predis\Response\ServerException($reply);
        }

        return $reply;
    }

    protected function tagNames(array $names)
    {
        return array_map(function ($name) { return $this->full('tag:'.$name); }, array_values($names));
    }

    /** Adds all prefixes, because executeRaw() adds none. */
    protected function full($key)
    {
        $connection = $this->connection();
        $prefix = $connection instanceof PhpRedisConnection ? $connection->client()->_prefix('') : $connection->client()->getOptions()->prefix;

        return (is_object($prefix) ? $prefix->getPrefix() : $prefix).$this->prefix.$key;
    }

    protected function isCorral()
    {
        if ($this->isCorral === null) {
            $connection = $this->connection();
            $cluster = $connection instanceof PhpRedisClusterConnection || $connection instanceof PredisClusterConnection;
            $this->isCorral = ! $cluster && strpos(json_encode($connection->command('info', ['server'])), '"server_name":"corral"') !== false;
        }

        return $this->isCorral;
    }
}

// The name in version 1.0. An autoloader also expects this name if the file is copied into an application.

namespace App\Cache;

if (!class_exists(CorralStore::class, false)) {
    class CorralStore extends \Corral\Laravel\CorralStore
    {
    }
}
