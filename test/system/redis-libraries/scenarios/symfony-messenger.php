<?php
// Follows the same protocol as failover.js. Messages are sent through one node, and consumed by a
// group of two consumers through the other.

use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\DelayStamp;

ini_set('display_errors', 'stderr');
require 'Symfony/Component/Messenger/autoload.php';
require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';

const STEPS = 8;
const POLL_MICROSECONDS = 20_000;

class Order
{
    public function __construct(public string $name)
    {
    }
}

function check(mixed $actual, mixed $expected): void
{
    if ($actual === $expected) return;
    throw new LogicException(var_export($actual, true) . ' is not ' . var_export($expected, true));
}

function transport(string $url, string $consumer, array $options = []): RedisTransport
{
    $options += ['delete_after_ack' => true];
    return new RedisTransport(Connection::fromDsn("$url/symfony-orders/shop/$consumer", $options));
}

function receive(RedisTransport $transport): Envelope
{
    for (;; usleep(POLL_MICROSECONDS)) {
        foreach ($transport->get() as $envelope) return $envelope;
    }
}

function handle(RedisTransport $transport, string $expected): void
{
    $envelope = receive($transport);
    check($envelope->getMessage()->name, $expected);
    $transport->ack($envelope);
}

[, $url, $otherUrl] = $argv;
$sender = transport($url, 'sender');
$consumers = [transport($otherUrl, 'first'), transport($otherUrl, 'second')];

// This consumer takes a message before the failover, and never acknowledges it.
$sender->send(new Envelope(new Order('abandoned')));
check(receive(transport($otherUrl, 'dead'))->getMessage()->name, 'abandoned');

$count = 0;
$step = function () use (&$count, $sender, $consumers) {
    $n = ++$count;
    $sender->send(new Envelope(new Order("plain $n")));
    $sender->send(new Envelope(new Order("rejected $n")));
    $sender->send(new Envelope(new Order("delayed $n"), [new DelayStamp(10)]));
    handle($consumers[$n % 2], "plain $n");
    $consumers[0]->reject(receive($consumers[0]));
    handle($consumers[1], "delayed $n");
};
for ($i = 0; $i < STEPS; $i++) $step();
echo "half-way\n";
fgets(STDIN);
echo "busy\n";
for ($none = null, $input = [STDIN]; stream_select($input, $none, $none, 0) === 0; $input = [STDIN]) {
    $step();
}
for ($i = 0; $i < STEPS; $i++) $step();

handle(transport($url, 'rescuer', ['redeliver_timeout' => 0, 'claim_interval' => 0]), 'abandoned');
$redis = new Redis();
$redis->connect(parse_url($url, PHP_URL_HOST), parse_url($url, PHP_URL_PORT));
check([$redis->xLen('symfony-orders'), $redis->xPending('symfony-orders', 'shop')[0]], [0, 0]);
