<?php
// The driver of the PHP libraries. tests/real_nodes/drivers.py explains what a driver does.

[, $library, $mode, $timeoutMs] = $argv;
$addresses = array_slice($argv, 4);
$timeout = $timeoutMs / 1000;

function pair(string $address): array
{
    [$host, $port] = explode(':', $address);
    return [$host, (int) $port];
}

// phpredis has no Sentinel client, but only a class that asks one sentinel.
function master(array $sentinels, float $timeout): array
{
    foreach (array_map('pair', $sentinels) as [$host, $port]) {
        try {
            $sentinel = version_compare(phpversion('redis'), '6', '<')
                ? new RedisSentinel($host, $port, $timeout, null, 0, $timeout)
                : new RedisSentinel(['host' => $host, 'port' => $port, 'connectTimeout' => $timeout, 'readTimeout' => $timeout]);
            if ($master = $sentinel->getMasterAddrByName('mymaster')) {
                return [$master[0], (int) $master[1]];
            }
        } catch (RedisException) {
            continue;
        }
    }
    throw new RedisException('no sentinel names a master');
}

function phpredis(string $mode, array $addresses, float $timeout): Redis
{
    [$host, $port] = $mode === 'sentinel' ? master($addresses, $timeout) : pair($addresses[0]);
    $client = new Redis();
    $client->connect($host, $port, $timeout, null, 0, $timeout);
    return $client;
}

function memcached(array $addresses, int $timeoutMs): Memcached
{
    $client = new Memcached();
    $client->setOptions([
        Memcached::OPT_TCP_NODELAY => true,
        Memcached::OPT_CONNECT_TIMEOUT => $timeoutMs,
        Memcached::OPT_POLL_TIMEOUT => $timeoutMs,
        Memcached::OPT_RETRY_TIMEOUT => 1,
    ]);
    $client->addServers(array_map('pair', $addresses));
    return $client;
}

function answer(object $client, string $verb, string $key, string $value = ''): string
{
    $result = $verb === 'set' ? $client->set($key, $value) : $client->get($key);
    if ($result !== false) {
        return $verb === 'set' ? 'stored' : "hit $result";
    }
    $error = $client instanceof Memcached
        ? ($client->getResultCode() === Memcached::RES_NOTFOUND ? null : $client->getResultMessage())
        : $client->getLastError();
    if ($error !== null || $verb === 'set') {
        throw new RuntimeException($error ?? 'not stored');
    }
    return 'miss';
}

$client = null;
while ($line = fgets(STDIN)) {
    try {
        $client ??= $library === 'phpredis' ? @phpredis($mode, $addresses, $timeout) : memcached($addresses, $timeoutMs);
        echo @answer($client, ...explode(' ', trim($line))), "\n";
    } catch (Exception $error) {
        echo 'error ', strtr($error->getMessage(), "\r\n", '  '), "\n";
        $client = null; // an error ends a PHP request, and the next one has a new object
    }
}
