<?php
// Symfony's cache, whose script for tags deletes keys that it does not declare, and Messenger.

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;

ini_set('display_errors', 'stderr');
foreach (['Cache', 'Messenger', 'Messenger/Bridge/Redis'] as $component) {
    require "Symfony/Component/$component/autoload.php";
}

function check(string $what, mixed $actual, mixed $expected): void
{
    if ($actual !== $expected) throw new LogicException("$what: " . json_encode($actual));
}

$redis = RedisAdapter::createConnection($argv[1], ['timeout' => 600]);
$cache = new RedisTagAwareAdapter($redis, 'shop');
$messages = Connection::fromDsn("$argv[1]/messages", ['delete_after_ack' => true]);
$keys = array_map(fn ($at) => "product.$at", range(1, 10));
$values = fn () => array_map(fn ($item) => $item->get(), iterator_to_array($cache->getItems($keys), false));

// The input is a socket, on which PHP would wait for only a minute.
stream_set_timeout(STDIN, 3600);
while ($n = (int) fgets(STDIN)) {
    foreach ($cache->getItems([...$keys, 'about']) as $key => $item) {
        $cache->saveDeferred($item->set($n)->tag($key === 'about' ? 'pages' : "products$n"));
    }
    check('commit', $cache->commit(), true);
    check('cached items', $values(), array_fill(0, 10, $n));
    check('invalidateTags', $cache->invalidateTags(["products$n"]), true);
    check('invalidated items', $values(), array_fill(0, 10, null));
    check('an item of another tag', $cache->getItem('about')->get(), $n);
    check('deleteItem', $cache->deleteItem('about'), true);
    check('the last error', $redis->getLastError(), null);

    foreach ([0, 10] as $delayMs) {
        $messages->add("order $n $delayMs", [], $delayMs);
        while (($message = $messages->get()) === null) usleep(20_000);
        check('the message', json_decode($message['data']['message'])->body, "order $n $delayMs");
        $messages->ack($message['id']);
    }
    echo "$n\n";
}
