# redis-py turns its client-side cache on only for Redis 7.4 and later.
import sys
import time

import redis
from redis.cache import CacheConfig

reader = redis.Redis.from_url(sys.argv[1], protocol=3, cache_config=CacheConfig())
writer = redis.Redis.from_url(sys.argv[1])


def reads():
    return writer.info("commandstats")["cmdstat_get"]["calls"]


for value in (b"first", b"second"):
    writer.set("cached", value)
    while reader.get("cached") != value:
        time.sleep(0.01)
before = reads()
assert all(reader.get("cached") == value for _ in range(100))
assert reads() < before + 50
