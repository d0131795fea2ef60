<?php
// A Laravel site with phpredis, which connects for each request. ../README.md describes its requests.

use Illuminate\Support\Facades\{Cache, DB, Facade, Route};

require 'Illuminate/autoload.php';

$ports = explode(' ', getenv('CACHE_PORTS'));
$app = new Illuminate\Foundation\Application(getenv('HOME'));
$app->instance('request', Illuminate\Http\Request::capture());
$app->instance('config', new Illuminate\Config\Repository([
    'cache' => ['default' => 'redis', 'prefix' => 'laravel_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'database' => [
        'default' => 'mysql',
        'connections' => ['mysql' => ['driver' => 'mysql', 'unix_socket' => getenv('DB_SOCKET'), 'database' => 'site']],
        'redis' => [
            'options' => ['prefix' => 'laravel_database_'],
            'default' => ['host' => '127.0.0.1', 'port' => $ports[request()->header('Machine') % count($ports)], 'database' => 1],
        ],
    ],
]));
Facade::setFacadeApplication($app);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->register(Illuminate\Database\DatabaseServiceProvider::class);
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->boot();

function render(int $id): string
{
    $slow = sprintf('SLEEP(%f) AS visit_%d', request()->header('Seconds'), request()->header('Visit'));

    return 'version ' . DB::table('articles')->selectRaw("version, $slow")->find($id)->version . ' at ' . microtime(true);
}

Route::get('read/{section}/{id}', function (string $section, int $id) {
    Cache::connection(); // loads the classes, which would spread a burst
    usleep((int) max(1e6 * (request()->header('Start') - microtime(true)), 0));

    return Cache::remember("page:$section:$id", (int) request()->header('Ttl'), fn () => render($id));
});

Route::get('edit/{section}/{id}', fn (string $section, int $id) => DB::transaction(function () use ($section, $id) {
    DB::table('articles')->where('id', $id)->increment('version');
    DB::afterCommit(fn () => Cache::forget("page:$section:$id"));

    return 'version ' . DB::table('articles')->find($id)->version;
}));

Route::dispatch(request())->send();
