#!/usr/bin/env php
<?php
// shop.php - Symfony's cache with tags, for a shop with 100,000 pages: as usual on redis, and with the adapter on Corral.
//
//     php bench/shop.php      prints a table, after 2 minutes. Needs redis-server, php-redis and php-symfony-cache
//
//     BENCH_CORRALD  the server to measure   (bin/corrald)
//     BENCH_PORT     the port to use         (20000)
//
// Each page has three of 1,000 tags: its category, its brand and its supplier. The first measurement drops one category
// of 1,000 pages, and one supplier of 33,000 pages. Meanwhile, another client reads a key all the time, and notes its
// longest wait. The second one plays two days in short: each day has its own 100,000 pages, and all of them expire.
// What is left belongs to no page.

require_once 'Symfony/Component/Cache/autoload.php';
require __DIR__ . '/../docs/adapters/symfony/CorralTagAwareAdapter.php';

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

const PAGES = 100000, AT_ONCE = 1000;
$port = (int) (getenv('BENCH_PORT') ?: 20000);
$corrald = realpath(getenv('BENCH_CORRALD') ?: __DIR__ . '/../bin/corrald');

function connect(int $port): Redis
{
    for ($i = 0; ; $i++) {
        try {
            return RedisAdapter::createConnection("redis://127.0.0.1:$port", ['timeout' => 60, 'read_timeout' => 60]);
        } catch (Exception $e) {
            if ($i == 100) {
                throw $e;
            }
            usleep(100000);
        }
    }
}

// Reads a key until the file disappears, and writes the longest wait in ms to standard output.
if (($argv[1] ?? '') === 'reader') {
    $client = connect((int) $argv[2]);
    $longest = 0;
    for ($client->set('key', 'value'), touch($argv[3] . '.ready'); file_exists($argv[3]); clearstatcache()) {
        $began = hrtime(true);
        $client->get('key');
        $longest = max($longest, hrtime(true) - $began);
    }
    printf("%.1f", $longest / 1e6);
    exit;
}

function store(RedisTagAwareAdapter $pool, string $day, int $seconds): void
{
    $text = str_repeat('A page of the shop. ', 50);
    for ($i = 0; $i < PAGES; $i++) {
        $item = $pool->getItem("$day.$i")->set("$i $text")->expiresAfter($seconds);
        $pool->saveDeferred($item->tag(['category' . $i % 100, 'brand' . intdiv($i, 100) % 897, 'supplier' . $i % 3]));
        if ($i % AT_ONCE == AT_ONCE - 1 && !$pool->commit()) {
            exit("the server refuses pages\n");
        }
    }
}

// Returns the time of the command, and the longest wait of another client meanwhile, in ms.
function drop(RedisTagAwareAdapter $pool, string $tag, int $port): array
{
    $file = tempnam(sys_get_temp_dir(), 'shop');
    $reader = proc_open([PHP_BINARY, __FILE__, 'reader', $port, $file], [1 => ['pipe', 'w']], $pipes);
    while (!file_exists("$file.ready")) {
        usleep(1000);
        clearstatcache();
    }
    $began = hrtime(true);
    $pool->invalidateTags([$tag]);
    $took = (hrtime(true) - $began) / 1e6;
    unlink($file);
    $longest = (float) stream_get_contents($pipes[1]);
    proc_close($reader);
    unlink("$file.ready");
    return [$took, $longest];
}

function measure(string $name, array $command, string $class, int $port): array
{
    $server = proc_open($command, [['file', '/dev/null', 'r'], ['file', '/dev/null', 'w'], ['file', '/dev/null', 'w']], $pipes, sys_get_temp_dir());
    try {
        $client = connect($port);
        $pool = new $class($client, 'shop');
        store($pool, 'today', 3600);
        $category = drop($pool, 'category7', $port);
        $supplier = drop($pool, 'supplier1', $port);
        $client->flushAll();
        foreach (['monday', 'tuesday'] as $day) {
            store($pool, $day, 5);
            sleep(8);
        }
        $client->del('key');
        $dead = 0; // the server may count expired keys until it has their memory back
        for ($cursor = null; $keys = $client->scan($cursor, '*', 10000) or $cursor; ) {
            foreach ($keys ?: [] as $key) {
                $dead += $client->rawCommand('MEMORY', 'USAGE', $key, 'SAMPLES', 0);
            }
        }
    } finally {
        proc_terminate($server);
        while (proc_get_status($server)['running']) {
            usleep(10000);
        }
    }
    return [$name, ...$category, ...$supplier, $dead / 1e6];
}

$policy = ['--maxmemory', '1gb', '--maxmemory-policy', 'noeviction', '--port', (string) $port];
$rows = [
    measure('redis, as Symfony does it', ['redis-server', '--save', '', ...$policy], RedisTagAwareAdapter::class, $port),
    measure('Corral with the adapter', [$corrald, '--memcache-port', '0', '--threads', '1', ...$policy], Corral\Symfony\CorralTagAwareAdapter::class, $port),
];
echo "| Server | Drop 1,000 pages | another client waits | Drop 33,000 pages | another client waits | Lists of dead pages, after two days |\n|---|---|---|---|---|---|\n";
foreach ($rows as $row) {
    printf("| %s | %.1f ms | %.1f ms | %.1f ms | %.1f ms | %.0f MB |\n", ...$row);
}
