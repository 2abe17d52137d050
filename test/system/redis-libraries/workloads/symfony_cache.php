<?php
// Invalidates a tag that thousands of items have.

use Symfony\Component\Cache\Adapter\RedisAdapter;
use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;

ini_set('display_errors', 'stderr');
require 'Symfony/Component/Cache/autoload.php';

const ITEMS = 6000;

function check(bool $holds, string $what): void
{
    if (!$holds) throw new LogicException("failed: $what");
}

$redis = RedisAdapter::createConnection($argv[1], ['timeout' => 600]);
// The adapter stores nothing under a policy that could evict the sets of its tags.
check($redis->config('SET', 'maxmemory-policy', 'volatile-lru'), 'CONFIG SET');
$cache = new RedisTagAwareAdapter($redis, 'shop');

$keys = array_map(fn ($n) => "product.$n", range(1, ITEMS));
foreach ($cache->getItems([...$keys, 'about']) as $key => $item) {
    $cache->saveDeferred($item->set("page of $key")->tag($key === 'about' ? 'pages' : 'products'));
}
check($cache->commit(), 'commit');

$hits = fn () => count(array_filter(
    iterator_to_array($cache->getItems($keys)),
    fn ($item) => $item->get() === "page of {$item->getKey()}",
));
check($hits() === ITEMS, 'all items are cached');
check($cache->invalidateTags(['products']), 'invalidateTags');
check($hits() === 0, 'no item of the tag is cached');
check($cache->getItem('about')->get() === 'page of about', 'another tag keeps its item');
check($redis->getLastError() === null, 'no command failed');
