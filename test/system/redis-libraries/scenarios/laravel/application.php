<?php
// A Laravel application without a project directory, and the job that its queue runs.

use Illuminate\Config\Repository;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Foundation\Application;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Support\Facades\Facade;
use Illuminate\Support\Facades\Redis;

// Laravel 8 uses features that PHP 8.2 deprecates.
error_reporting(E_ALL & ~E_DEPRECATED);
ini_set('display_errors', 'stderr');
require 'Illuminate/autoload.php';

/** So long that nothing expires on a busy machine. */
const HOUR = 3600;

/** Boots an application with the `default` connection to one node and `other` to another. */
function boot(string $url, string $otherUrl): Application
{
    $connection = fn ($url) => ['url' => $url, 'database' => 1, 'read_timeout' => HOUR];
    $app = new Application(__DIR__);
    $app->instance('config', new Repository([
        'database' => ['redis' => [
            'client' => getenv('REDIS_CLIENT') ?: 'phpredis',
            'options' => ['prefix' => 'laravel-'],
            'default' => $connection($url),
            'other' => $connection($otherUrl),
        ]],
        'cache' => ['default' => 'redis', 'prefix' => 'cache', 'stores' => [
            'redis' => ['driver' => 'redis', 'connection' => 'default'],
            'other' => ['driver' => 'redis', 'connection' => 'other'],
        ]],
        'session' => ['driver' => 'redis', 'lifetime' => 60, 'cookie' => 'session'],
        'queue' => ['default' => 'redis', 'connections' => ['redis' => [
            'driver' => 'redis',
            'queue' => 'default',
            'retry_after' => HOUR,
            'block_for' => 1,
        ]]],
    ]));
    Facade::setFacadeApplication($app);
    $app->register(Illuminate\Redis\RedisServiceProvider::class);
    $app->register(Illuminate\Cache\CacheServiceProvider::class);
    $app->register(Illuminate\Bus\BusServiceProvider::class);
    $app->register(Illuminate\Queue\QueueServiceProvider::class);
    $app->instance(ExceptionHandler::class, new StrictHandler());
    $app->boot();
    return $app;
}

function check(mixed $actual, mixed $expected): void
{
    if ($actual === $expected) return;
    throw new LogicException(var_export($actual, true) . ' is not ' . var_export($expected, true));
}

/** phpredis returns false for most errors and reconnects silently, and Laravel ignores both. */
function checkConnection(string $name, int $id): void
{
    $client = Redis::connection($name)->client();
    if ($client instanceof \Redis) check($client->getLastError(), null);
    check(connectionId($name), $id);
}

function connectionId(string $name): int
{
    return Redis::connection($name)->executeRaw(['CLIENT', 'ID']);
}

function isReadable($stream): bool
{
    $streams = [$stream];
    $none = null;
    return stream_select($streams, $none, $none, 0) > 0;
}

class PlannedFailure extends Exception
{
}

/** Fails the scenario on the exceptions that a queue worker would only log. */
class StrictHandler implements ExceptionHandler
{
    public function report(Throwable $error)
    {
        if ($error instanceof PlannedFailure) return;
        fwrite(STDERR, "$error\n");
        exit(1);
    }

    public function shouldReport(Throwable $error)
    {
        return true;
    }

    public function render($request, Throwable $error)
    {
        throw $error;
    }

    public function renderForConsole($output, Throwable $error)
    {
        throw $error;
    }
}

/** Records each of its attempts in the list `runs`, and fails the first `$failures` of them. */
class RecordedJob implements ShouldQueue
{
    use InteractsWithQueue;

    public $tries = 2;

    public function __construct(public string $name, public int $failures = 0)
    {
    }

    public function handle(): void
    {
        Redis::rpush('runs', "$this->name attempt {$this->attempts()}");
        if ($this->attempts() <= $this->failures) throw new PlannedFailure();
    }

    public function failed(): void
    {
        Redis::rpush('runs', "$this->name failed");
    }
}
