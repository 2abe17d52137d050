<?php
// Laravel's cache with tags and locks, a concurrency limiter, and a queue with retries.

use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;

require __DIR__ . '/../scenarios/laravel/application.php';

$worker = boot($argv[1], $argv[1])->make('queue.worker');
$id = connectionId('default');

// The input is a socket, on which PHP would wait for only a minute.
stream_set_timeout(STDIN, 3600);
while ($n = (int) fgets(STDIN)) {
    $values = array_fill_keys(range('a', 'j'), "value $n");
    check(Cache::putMany($values, HOUR), true);
    check(Cache::many(array_keys($values)), $values);
    check(Cache::add('a', 'late', HOUR), false);
    check(Cache::increment('count'), $n);

    $tagged = Cache::tags(['people', 'authors']);
    $tagged->putMany(['ada' => "ada $n", 'bob' => "bob $n"], HOUR);
    check($tagged->get('ada'), "ada $n");
    Cache::tags('authors')->flush();
    check($tagged->get('ada'), null);

    check(Cache::lock('lock', HOUR)->get(fn () => [Cache::lock('lock', HOUR)->get()]), [false]);
    check(Redis::funnel('reports')->limit(3)->block(0)->then(fn () => 'allowed'), 'allowed');

    Queue::bulk([new RecordedJob("plain $n"), new RecordedJob("flaky $n", 1)]);
    Queue::later(-1, new RecordedJob("due $n"));
    while (Queue::size() > 0) $worker->runNextJob('redis', 'default', new WorkerOptions(sleep: 0));
    $runs = ["plain $n attempt 1", "flaky $n attempt 1", "due $n attempt 1", "flaky $n attempt 2"];
    check(Redis::lrange('runs', 4 * ($n - 1), -1), $runs);
    checkConnection('default', $id);
    echo "$n\n";
}
