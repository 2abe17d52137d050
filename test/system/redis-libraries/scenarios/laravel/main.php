<?php
// Follows the same protocol as ../failover.js. Writes go through one node, and are read through the
// other, where the queue's workers also run.

use Illuminate\Cache\RateLimiter;
use Illuminate\Session\SessionManager;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;

require __DIR__ . '/application.php';

const STEPS = 4;
const WORKERS = 2;
const POLL_MICROSECONDS = 20_000;

function useCache(int $n): void
{
    $other = Cache::store('other');
    $value = ['n' => $n, 'bytes' => "\0\xff"];
    check(Cache::add("value:$n", $value, HOUR), true);
    check($other->add("value:$n", 'late', HOUR), false);
    check($other->remember("value:$n", HOUR, fn () => 'missed'), $value);
    check(Cache::putMany(['a' => "a$n", 'b' => "b$n"], HOUR), true);
    check($other->many(['a', 'b', 'c']), ['a' => "a$n", 'b' => "b$n", 'c' => null]);
    check(Cache::increment('count'), $n);
}

function useTags(int $n): void
{
    $other = Cache::store('other');
    Cache::tags(['people', 'authors'])->put('ada', "ada $n", HOUR);
    Cache::tags(['people', 'artists'])->forever("bob:$n", "bob $n");
    check($other->tags(['people', 'authors'])->get('ada'), "ada $n");
    $other->tags('authors')->flush();
    check(Cache::tags(['people', 'authors'])->get('ada'), null);
    check(Cache::tags(['people', 'artists'])->get("bob:$n"), "bob $n");
}

function useLocks(): void
{
    $other = Cache::store('other');
    $lock = Cache::lock('lock', HOUR);
    check($lock->get(), true);
    check($other->lock('lock', HOUR)->get(), false);
    check($other->restoreLock('lock', 'another owner')->release(), false);
    check($other->restoreLock('lock', $lock->owner())->release(), true);
}

function useLimiters(int $n): void
{
    check((new RateLimiter(Cache::store()))->hit('logins', HOUR), $n);
    $limiter = new RateLimiter(Cache::store('other'));
    check($limiter->tooManyAttempts('logins', $n), true);
    check($limiter->tooManyAttempts('logins', $n + 1), false);

    $throttle = fn () => Redis::throttle("throttle:$n")->allow(1)->every(HOUR)->block(0)
        ->then(fn () => 'allowed', fn () => 'rejected');
    check([$throttle(), $throttle()], ['allowed', 'rejected']);

    $funnel = fn ($work) => Redis::funnel('funnel')->limit(1)->releaseAfter(HOUR)->block(0)
        ->then($work, fn () => 'rejected');
    check($funnel(fn () => ['allowed', $funnel(fn () => 'allowed')]), ['allowed', 'rejected']);
}

/** Does what the session middleware does for one request. Requests alternate between the nodes. */
function useSession(int $n): void
{
    config(['session.connection' => $n % 2 === 0 ? 'default' : 'other']);
    $session = (new SessionManager(app()))->driver();
    $session->setId(str_repeat('s', 40));
    $session->start();
    check($session->increment('views'), $n);
    $session->save();
}

/** Returns the lines that the jobs must add to the list `runs`. */
function dispatchJobs(int $n): array
{
    Queue::push(new RecordedJob("plain $n é/\""));
    Queue::later(1, new RecordedJob("delayed $n"));
    Queue::bulk([new RecordedJob("flaky $n", 1), new RecordedJob("broken $n", 2)]);
    return [
        "plain $n é/\" attempt 1",
        "delayed $n attempt 1",
        "flaky $n attempt 1",
        "flaky $n attempt 2",
        "broken $n attempt 1",
        "broken $n attempt 2",
        "broken $n failed",
    ];
}

function until(callable $condition): void
{
    while (!$condition()) usleep(POLL_MICROSECONDS);
}

[, $url, $otherUrl] = $argv;
boot($url, $otherUrl);
$ids = ['default' => connectionId('default'), 'other' => connectionId('other')];
$workers = [];
for ($i = 0; $i < WORKERS; $i++) {
    $process = proc_open([PHP_BINARY, __DIR__ . '/worker.php', $otherUrl], [['pipe', 'r']], $pipes);
    $workers[] = [$process, $pipes[0]];
}
// This job is never due.
Queue::later(HOUR, new RecordedJob('postponed'));

$count = 0;
$expectedRuns = [];
$step = function () use (&$count, &$expectedRuns) {
    $n = ++$count;
    array_push($expectedRuns, ...dispatchJobs($n));
    useCache($n);
    useTags($n);
    useLocks();
    useLimiters($n);
    useSession($n);
};
for ($i = 0; $i < STEPS; $i++) $step();
echo "half-way\n";
fgets(STDIN);
echo "busy\n";
while (!isReadable(STDIN)) $step();
for ($i = 0; $i < STEPS; $i++) $step();

$artists = Cache::tags(['people', 'artists']);
check($artists->get('bob:1'), 'bob 1');
Cache::store('other')->tags('people')->flush();
check($artists->get('bob:1'), null);
check(Redis::keys('*:bob:*'), []);

until(fn () => Queue::size() === 1);
foreach ($workers as [$process, $input]) fclose($input);
foreach ($workers as [$process]) check(proc_close($process), 0);
$runs = Redis::lrange('runs', 0, -1);
sort($runs);
sort($expectedRuns);
check($runs, $expectedRuns);
check(Queue::clear('default'), 1);
foreach ($ids as $name => $id) checkConnection($name, $id);
