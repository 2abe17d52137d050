<?php
// Runs jobs with the worker of `artisan queue:work`, until its input is closed.

use Illuminate\Queue\WorkerOptions;

require __DIR__ . '/application.php';

$worker = boot($argv[1], $argv[1])->make('queue.worker');
$options = new WorkerOptions(sleep: 0);
$id = connectionId('default');
while (!isReadable(STDIN)) $worker->runNextJob('redis', 'default', $options);
checkConnection('default', $id);
