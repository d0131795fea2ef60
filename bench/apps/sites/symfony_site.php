<?php
// A Symfony site with phpredis, which connects for each request. ../README.md describes its requests.

use Symfony\Component\Cache\{LockRegistry, Psr16Cache};
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\{Request, Response};
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;

require 'Psr/SimpleCache/autoload.php';
require 'Symfony/Bundle/FrameworkBundle/autoload.php';

class Site extends Symfony\Component\HttpKernel\Kernel
{
    use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;

    public function registerBundles(): iterable
    {
        yield new Symfony\Bundle\FrameworkBundle\FrameworkBundle();
    }

    public function getProjectDir(): string
    {
        return getenv('HOME');
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $container->extension('framework', ['secret' => 'benchmark', 'router' => ['utf8' => true], 'cache' => [
            'app' => 'cache.adapter.redis', 'default_redis_provider' => '%env(REDIS_URL)%', 'prefix_seed' => 'site',
        ]]);
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('page', '/{view}/{section}/{id}')->controller('kernel::serve');
    }

    public function serve(string $view, string $section, int $id): Response
    {
        [$cache, $key] = [$this->container->get('cache.app'), "page.$section.$id"];
        usleep((int) max(1e6 * ($_SERVER['HTTP_START'] - microtime(true)), 0));

        return new Response(match ($view) {
            'read' => $this->readWithoutLock($cache, $key, $id),
            'read_with_lock' => $this->readWithLock($cache, $key, $id),
            'has_and_get' => $this->hasAndGet(new Psr16Cache($cache), $key, $id),
            'edit' => $this->edit($cache, $key, $id),
        });
    }

    private function readWithoutLock($cache, string $key, int $id): string
    {
        LockRegistry::setFiles([]);

        return $cache->get($key, fn ($item) => $this->fill($item, $id), beta: 0);
    }

    /** Symfony's default. It locks files, so each machine has its own locks. */
    private function readWithLock($cache, string $key, int $id): string
    {
        touch($lock = sprintf('%s/lock.%d.%d', getenv('HOME'), $_SERVER['HTTP_MACHINE'], $id));
        LockRegistry::setFiles([$lock]);

        return $cache->get($key, fn ($item) => $this->fill($item, $id));
    }

    private function hasAndGet(Psr16Cache $cache, string $key, int $id): string
    {
        if ($cache->has($key)) {
            return $cache->get($key, 'has() was true, but get() has missed');
        }
        $cache->set($key, $page = $this->render($id), (int) $_SERVER['HTTP_TTL']);

        return $page;
    }

    private function edit($cache, string $key, int $id): string
    {
        $this->query("UPDATE articles SET version = version + 1 WHERE id = $id");
        $cache->delete($key);

        return 'version ' . $this->query("SELECT version FROM articles WHERE id = $id");
    }

    private function fill($item, int $id): string
    {
        $item->expiresAfter((int) $_SERVER['HTTP_TTL']);

        return $this->render($id);
    }

    private function render(int $id): string
    {
        $slow = sprintf('SLEEP(%f) AS visit_%d', $_SERVER['HTTP_SECONDS'], $_SERVER['HTTP_VISIT']);

        return 'version ' . $this->query("SELECT version, $slow FROM articles WHERE id = $id") . ' at ' . microtime(true);
    }

    private function query(string $statement): mixed
    {
        return (new PDO('mysql:dbname=site;unix_socket=' . getenv('DB_SOCKET')))->query($statement)->fetchColumn();
    }
}

$ports = explode(' ', getenv('CACHE_PORTS'));
$_ENV['REDIS_URL'] = 'redis://127.0.0.1:' . $ports[$_SERVER['HTTP_MACHINE'] % count($ports)];
(new Site('prod', false))->handle(Request::createFromGlobals(), catch: false)->send();
