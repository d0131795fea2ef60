<?php
// Symfony's cache with tags, over phpredis.
//
//     symfony.php [adapter [newer]]: with docs/adapters/symfony, or else with Symfony's own class, which sends scripts
//
// Symfony 6.3 changed its private prefix for the ids of tags. With "newer", an older Symfony gets that prefix, too.

require __DIR__ . '/check.php';
needs('redis');
if (!stream_resolve_include_path('Symfony/Component/Cache/autoload.php')) {
    echo "Symfony's cache is missing: install php-symfony-cache\n";
    exit(77);
}
require_once 'Symfony/Component/Cache/autoload.php';

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Contracts\Cache\ItemInterface;

if (($argv[2] ?? '') === 'newer') {
    $class = file_get_contents(stream_resolve_include_path('Symfony/Component/Cache/Adapter/AbstractTagAwareAdapter.php'));
    eval('?>' . str_replace('\0tags\0', '\1tags\1', $class));
    same('prefix', (new ReflectionClassConstant(get_parent_class(RedisTagAwareAdapter::class), 'TAGS_PREFIX'))->getValue(), "\1tags\1");
}

$client = RedisAdapter::createConnection('redis://127.0.0.1:' . REDIS_PORT . '/1', ['timeout' => 10]);
if (($argv[1] ?? '') === 'adapter') {
    require __DIR__ . '/../../../docs/adapters/symfony/CorralTagAwareAdapter.php';
    $pool = new Corral\Symfony\CorralTagAwareAdapter($client, 'site', 300);
} else {
    $pool = new RedisTagAwareAdapter($client, 'site', 300);
}

function make(RedisTagAwareAdapter $pool, string $key, string $value, array $tags): void
{
    $pool->delete($key);
    same("made $key", $pool->get($key, function (ItemInterface $item) use ($value, $tags) {
        $item->expiresAfter(100)->tag($tags);
        return $value;
    }), $value);
}

$found = fn(string $key) => $pool->getItem($key)->isHit();

life(
    function () use ($pool, $found) {
        for ($i = 0; $i < 60; $i++) {
            make($pool, "page.$i", "text $i", ['pages', $i % 2 ? 'odd' : 'even']);
        }
        make($pool, 'menu', 'soup', ['menus']);
        same('get again', $pool->get('page.1', fn() => 'not again'), 'text 1');
        same('its tags', array_values($pool->getItem('page.1')->getMetadata()[ItemInterface::METADATA_TAGS]),
            ['pages', 'odd']);
        same('invalidate', $pool->invalidateTags(['odd']), true);
        same('one of them', $found('page.59'), false);
        same('one of the others', $found('page.58'), true);
        same('invalidate all pages', $pool->invalidateTags(['pages', 'nobody']), true);
        same('now it is gone as well', $found('page.58'), false);
        same('the menu is no page', $found('menu'), true);
    },
    function () use ($pool, $found) {
        make($pool, 'moved', 'value', ['here']);
        make($pool, 'moved', 'value', ['there']);
        $pool->invalidateTags(['here']);
        same('a tag that it no longer bears', $found('moved'), true);
        $pool->invalidateTags(['there']);
        same('the one that it does', $found('moved'), false);
        $pool->save($pool->getItem('bare')->set('x')->tag('here'));
        $pool->save($pool->getItem('bare')->set('y'));
        $pool->invalidateTags(['here']);
        same('a new value without tags', $found('bare'), true);
    },
    function () use ($pool, $found) {
        make($pool, 'a', 'x', ['letters']);
        make($pool, 'b', 'y', ['letters']);
        same('deleteItems', $pool->deleteItems(['a', 'nowhere']), true);
        same('deleted', [$found('a'), $found('b')], [false, true]);
        same('clear', $pool->clear(), true);
        same('after it', $found('b'), false);
    },
    function () use ($pool, $found, $client) {
        $other = new (get_class($pool))($client, 'other');
        make($other, 'page', 'x', ['shared']);
        make($pool, 'page', 'x', ['shared']);
        $many = $pool instanceof Corral\Symfony\CorralTagAwareAdapter ? array_map('strval', range(1, 1500)) : [];
        same('invalidate many tags', $pool->invalidateTags([...$many, 'shared']), true);
        same('the last of them', $found('page'), false);
        same('the same tag in another pool', $other->hasItem('page'), true);
    },
    function () use ($pool, $client) {
        $lasting = new (get_class($pool))($client, 'lasting');
        same('save without a lifetime', $lasting->save($lasting->getItem('page')->set('x')->tag('pages')), true);
        same('a volatile- policy may evict it', $client->ttl('lasting:page') > 8000000, true);
    },
    function () use ($pool) {
        $away = new (get_class($pool))(RedisAdapter::createConnection('redis://127.0.0.1:' . AWAY_PORT, ['lazy' => true]), 'site');
        $away->setLogger(new Psr\Log\NullLogger());
        same('get without a node', $away->get('page', function (ItemInterface $item) {
            $item->tag('pages');
            return 'made';
        }), 'made');
        same('invalidateTags, delete and clear without a node',
            [$away->invalidateTags(['pages']), $away->deleteItem('page'), $away->clear()], [false, false, false]);
    }
);
