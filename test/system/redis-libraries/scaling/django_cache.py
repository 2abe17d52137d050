# Django's set_many is an MSET and an EXPIRE for each key, in one MULTI.
import sys

from django.conf import settings
from django.core.cache import cache

backend = "django.core.cache.backends.redis.RedisCache"
options = {"socket_timeout": 600}
settings.configure(
    CACHES={"default": {"BACKEND": backend, "LOCATION": sys.argv[1], "OPTIONS": options}}
)
kept = {}

for n in map(int, sys.stdin):
    values = {f"page:{n}:{at}": [n, at] for at in range(20)}
    assert cache.set_many(values, 3600) == []
    assert cache.get_many(values) == values
    cache.delete_many(values)
    kept[f"kept:{n}"] = n
    assert cache.get_or_set(f"kept:{n}", n, None) == n
    assert cache.get_many([*values, *kept]) == kept
    assert cache.add("count", 0, None) == (n == 1)
    assert cache.incr("count") == n
    print(n, flush=True)
