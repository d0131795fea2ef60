<?php
// Symfony's cache with tags, kept by Corral. https://symfony.com/doc/current/cache.html#using-cache-tags
//
// Corral keeps the tags together with the value. So a tag is invalidated by one short command for any number of items,
// nothing is left over when items expire, and every eviction policy is allowed. On a redis server, this class does
// exactly what RedisTagAwareAdapter does.

namespace Corral\Symfony;

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Cache\CacheItem;
use Symfony\Component\Cache\Marshaller\MarshallerInterface;
use Symfony\Component\Cache\Marshaller\TagAwareMarshaller;
use Symfony\Component\Cache\Traits\RedisProxy;

class CorralTagAwareAdapter extends RedisTagAwareAdapter
{
    private const GROUPS_PER_COMMAND = 1000; // a node refuses more than 4,096
    private const DEFAULT_TTL = 100 * 24 * 3600; // as in Symfony's class, so that a volatile- policy can evict all items

    private $connection;
    private $tagPrefix;
    private $packer;
    private $isCorral;

    /**
     * @param \Redis|RedisProxy|object $redis a connection of phpredis. With other clients, tags work as on redis.
     */
    public function __construct($redis, string $namespace = '', int $defaultLifetime = 0, ?MarshallerInterface $marshaller = null)
    {
        parent::__construct($redis, $namespace, $defaultLifetime, $marshaller);
        $this->connection = $redis;
        // Symfony's own ids of tags are private, and differ between its versions. So this class names the tags itself,
        // both to store and to invalidate. As in Symfony, all sub-namespaces of a pool share its tags.
        $this->tagPrefix = ('' === $namespace ? '' : $namespace.':')."\0tags\0";
        $this->packer = new TagAwareMarshaller($marshaller);
        $this->isCorral = $redis instanceof \Redis || $redis instanceof RedisProxy ? null : false;
    }

    public function invalidateTags(array $tags): bool
    {
        foreach ($tags as $tag) {
            \assert('' !== CacheItem::validateKey((string) $tag)); // Symfony refuses the same names
        }
        try {
            if ($tags && $this->isCorral()) {
                return $this->drop('TAG', $this->tagNames(array_unique($tags)));
            }
        } catch (\Exception $e) {
            CacheItem::log($this->logger, 'Failed to invalidate tags: '.$e->getMessage(), ['exception' => $e, 'cache-adapter' => static::class]);

            return false;
        }

        return parent::invalidateTags($tags);
    }

    protected function doSave(array $values, int $lifetime, array $addTagData = [], array $delTagData = []): array
    {
        if (!$this->isCorral()) {
            return parent::doSave($values, $lifetime, $addTagData, $delTagData);
        }
        $failed = [];
        if (!$ids = $this->packer->marshall($values, $failed)) {
            return $failed;
        }
        $this->connection->multi(\Redis::PIPELINE);
        foreach ($ids as $id => $value) {
            $tags = $this->tagNames($values[$id]['tags'] ?? []);
            $this->connection->rawCommand('SET', $this->full($id), $value, 'EX', $lifetime > 0 ? $lifetime : self::DEFAULT_TTL, 'TAGS', ...$tags);
        }
        foreach (array_combine(array_keys($ids), $this->connection->exec() ?: array_fill(0, \count($ids), false)) as $id => $reply) {
            if (true !== $reply && 'OK' !== $reply) {
                $failed[] = $id;
            }
        }

        return $failed;
    }

    protected function doDeleteYieldTags(array $ids): iterable
    {
        if (!$this->isCorral()) {
            yield from parent::doDeleteYieldTags($ids);
        } elseif (!$this->doDelete($ids)) {
            throw new \RuntimeException('Corral has not deleted the items.');
        }
    }

    protected function doClear(string $namespace): bool
    {
        return '' !== $namespace && $this->isCorral() ? $this->drop('PREFIX', [$this->full($namespace)]) : parent::doClear($namespace);
    }

    /** Drops groups of the kind TAG or PREFIX. Throws if Corral refuses, so that the reason is logged. */
    private function drop(string $kind, array $names): bool
    {
        foreach (array_chunk($names, self::GROUPS_PER_COMMAND) as $chunk) {
            if (!$this->connection->rawCommand('INVALIDATE', $kind, ...$chunk)) {
                throw new \RuntimeException($this->connection->getLastError() ?? 'Corral has not dropped the items.');
            }
        }

        return true;
    }

    private function tagNames(array $tags): array
    {
        return array_map(function ($tag) { return $this->full($this->tagPrefix.$tag); }, array_values($tags));
    }

    /** Adds the prefix that phpredis puts before keys, because rawCommand() does not. */
    private function full(string $name): string
    {
        return $this->connection->_prefix($name);
    }

    /** Throws if the server does not say what it is. After a wrong guess, invalidateTags() would drop nothing. */
    private function isCorral(): bool
    {
        if (null === $this->isCorral) {
            if (!\is_array($server = $this->connection->info('server'))) {
                throw new \RuntimeException($this->connection->getLastError() ?? 'The server has not answered INFO.');
            }
            $this->isCorral = 'corral' === ($server['server_name'] ?? '');
        }

        return $this->isCorral;
    }
}

// The name in version 1.0. An autoloader also expects this name if the file is copied into an application.

namespace App\Cache;

if (!class_exists(CorralTagAwareAdapter::class, false)) {
    class CorralTagAwareAdapter extends \Corral\Symfony\CorralTagAwareAdapter
    {
    }
}
