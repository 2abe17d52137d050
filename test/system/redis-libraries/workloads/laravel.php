<?php
// One script moves all the delayed jobs that are due.

use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Redis;

require __DIR__ . '/../scenarios/laravel/application.php';

const JOBS = 10_000;

boot($argv[1], $argv[1]);
$id = connectionId('default');

// A backlog, as after an outage of the workers. The pipeline only makes it quicker to create.
$redis = Redis::connection()->client();
$redis->pipeline();
for ($n = 0; $n < JOBS; $n++) Queue::later(-JOBS + $n, new RecordedJob("delayed $n"));
$redis->exec();
Queue::pop()->fire();
check(Redis::lrange('runs', 0, -1), ['delayed 0 attempt 1']);
check([Redis::zcard('queues:default:delayed'), Redis::llen('queues:default')], [0, JOBS - 1]);
check(Queue::clear('default'), JOBS - 1);
checkConnection('default', $id);
