<?php
// Laravel's cache over phpredis: tags, locks and both of its limiters, each of which brings scripts.
//
//     laravel.php [adapter]: with docs/adapters/laravel, or else with Laravel's own class

require __DIR__ . '/check.php';
needs('redis');
foreach (['Cache', 'Redis'] as $part) {
    if (!stream_resolve_include_path("Illuminate/$part/autoload.php")) {
        echo 'Laravel is missing: install php-illuminate-', strtolower($part), "\n";
        exit(77);
    }
    require_once "Illuminate/$part/autoload.php";
}

use Illuminate\Cache\RateLimiter;
use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Contracts\Cache\LockTimeoutException;
use Illuminate\Contracts\Redis\LimiterTimeoutException;
use Illuminate\Redis\RedisManager;

$node = ['host' => '127.0.0.1', 'port' => REDIS_PORT, 'database' => 1, 'timeout' => 10];
$redis = new RedisManager(null, 'phpredis', ['default' => $node, 'cache' => ['database' => 2] + $node, 'away' => ['port' => AWAY_PORT] + $node]);
if (($argv[1] ?? '') === 'adapter') {
    require __DIR__ . '/../../../docs/adapters/laravel/CorralStore.php';
    $cache = new Repository(new Corral\Laravel\CorralStore($redis, 'laravel'));
} else {
    $cache = new Repository(new RedisStore($redis, 'laravel'));
}

life(
    function () use ($cache) {
        same('put', $cache->put('one', ['a' => [1, null]], 100), true);
        same('get', $cache->get('one'), ['a' => [1, null]]);
        same('add to what is there', $cache->add('one', 'other', 100), false);
        same('add', $cache->add('new', 'value', 100), true);
        same('what add has stored', $cache->get('new'), 'value');
        same('putMany', $cache->putMany(['a' => 'x', 'b' => 'y'], 100), true);
        same('many', $cache->many(['a', 'nowhere', 'b']), ['a' => 'x', 'nowhere' => null, 'b' => 'y']);
        $cache->putMany(array_combine($names = array_map(fn($i) => "many:$i", range(1, 40)), $names), 100);
        same('putMany of 40', count(array_filter($cache->many($names))), 40);
        same('remember', $cache->remember('made', 100, fn() => 'here'), 'here');
        same('remember again', $cache->remember('made', 100, fn() => 'not again'), 'here');
        same('increment', $cache->increment('n', 5), 5);
        same('pull', $cache->pull('one'), ['a' => [1, null]]);
        same('after it', $cache->get('one'), null);
    },
    function () use ($cache) {
        for ($i = 0; $i < 50; $i++) {
            $cache->tags(['people', 'artists'])->put("artist:$i", "name $i", 100);
        }
        $cache->tags(['people', 'authors'])->put('author', 'Anne', 100);
        $cache->tags('places')->forever('home', 'Rome');
        same('tagged', $cache->tags(['people', 'artists'])->get('artist:49'), 'name 49');
        same('by other tags', $cache->tags('people')->get('artist:49'), null);
        same('increment', $cache->tags('artists')->increment('plays', 2), 2);
        same('add', $cache->tags('artists')->add('plays', 9, 100), false);
        $cache->tags('artists')->flush();
        same('a flushed counter', $cache->tags('artists')->get('plays'), null);
        same('its tag was flushed', $cache->tags(['people', 'artists'])->get('artist:49'), null);
        same('another tag was', $cache->tags(['people', 'authors'])->get('author'), 'Anne');
        $cache->tags('people')->flush();
        same('now this one, too', $cache->tags(['people', 'authors'])->get('author'), null);
        same('no tag of it was', $cache->tags('places')->get('home'), 'Rome');
    },
    function () use ($cache) {
        $lock = $cache->lock('import', 100);
        same('lock', $lock->get(), true);
        same('while it is held', $cache->lock('import', 100)->get(), false);
        same('let go by somebody else', $cache->lock('import', 100)->release(), false);
        try {
            same('block', $cache->lock('import', 100)->block(0), 'a timeout');
        } catch (LockTimeoutException) {
        }
        same('restored by its owner', $cache->restoreLock('import', $lock->owner())->release(), true);
        same('after it', $cache->lock('import', 100)->get(fn() => 'done'), 'done');
    },
    function () use ($cache) {
        $limiter = new RateLimiter($cache);
        $let = 0;
        for ($i = 0; $i < 20; $i++) {
            $let += $limiter->attempt('login:bob', 5, fn() => true, 3600) ? 1 : 0;
        }
        same('logins of 20 where 5 an hour are allowed', $let, 5);
        same('others', $limiter->tooManyAttempts('login:eve', 5), false);
        between('available in', $limiter->availableIn('login:bob'), 3500, 3600);
        $limiter->clear('login:bob');
        same('after clear', $limiter->remaining('login:bob', 5), 5);
    },
    function () use ($redis) {
        $let = 0;
        for ($i = 0; $i < 5; $i++) {
            $redis->throttle('mails')->allow(3)->every(3600)->block(0)->then(
                function () use (&$let) { $let++; }, fn(LimiterTimeoutException $e) => null);
        }
        same('throttle', $let, 3);
        $inner = null;
        $redis->funnel('reports')->limit(1)->releaseAfter(3600)->block(0)->then(
            function () use ($redis, &$inner) {
                $inner = $redis->funnel('reports')->limit(1)->block(0)->then(
                    fn() => 'both', fn(LimiterTimeoutException $e) => 'one at a time');
            });
        same('funnel', $inner, 'one at a time');
        same('and when it is done', $redis->funnel('reports')->limit(1)->block(0)->then(fn() => 'next'), 'next');
    },
    function () use ($cache, $redis) {
        if (!$cache->getStore() instanceof Corral\Laravel\CorralStore) {
            return;
        }
        foreach ([[], ['connection' => 'cache', 'lock_connection' => 'default']] as $i => $config) {
            $configured = new Repository(Corral\Laravel\CorralStore::fromConfig($redis, $config, 'shop'));
            $configured->lock("payment$i", 100)->get();
            $configured->flush();
            same('a lock after a flush', $configured->lock("payment$i", 100)->get(), false);
        }
        $tagged = $cache->tags(['first' => 'shoes', 'second' => 'sale']);
        $tagged->put('page', 'old', 100);
        same('flushStale', [$tagged->flushStale(), $tagged->get('page')], [true, 'old']);
        $tagged->getTags()->resetTag('sale');
        same('resetTag', $tagged->get('page'), null);
        same('flush of no tags', $cache->tags([])->flush(), true);
        try {
            $away = new Repository(Corral\Laravel\CorralStore::fromConfig($redis, ['connection' => 'away']));
            same('flush without a node', $away->tags('shoes')->flush(), 'an exception');
        } catch (RedisException) {
        }
    },
    function () use ($cache) {
        same('flush', $cache->flush(), true);
        same('after it', $cache->get('made'), null);
    }
);
