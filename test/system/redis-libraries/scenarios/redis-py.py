# Follows the same protocol as failover.js.
import itertools
import select
import sys

import redis

STEPS = 8
client, other = (redis.Redis.from_url(url) for url in sys.argv[1:3])
add_two = client.register_script('return redis.call("INCRBY", KEYS[1], 2)')
subscriber = other.pubsub()
subscriber.subscribe("py:news")
messages = subscriber.listen()
numbers = itertools.count(1)


def check(actual, expected):
    assert actual == expected, f"{actual!r} is not {expected!r}"


def increment_optimistically(pipeline):
    value = int(pipeline.get("py:watched") or 0)
    pipeline.multi()
    pipeline.set("py:watched", value + 1)


def step():
    n = next(numbers)
    check(client.incr("py:count"), n)
    check(add_two(keys=["py:even"]), 2 * n)
    pipeline = client.pipeline().rpush("py:list", n).zincrby("py:scores", 0.5, b"\xff")
    check(pipeline.execute(), [n, n / 2])
    check(other.zrange("py:scores", 0, -1, withscores=True), [(b"\xff", n / 2)])
    with client.lock("py:lock", timeout=3600):
        check(other.lock("py:lock").acquire(blocking=False), False)
    client.transaction(increment_optimistically, "py:watched")
    check(int(other.get("py:watched")), n)
    client.publish("py:news", n)
    check(int(next(messages)["data"]), n)


check(next(messages)["type"], "subscribe")
# The library reconnects silently, which would change the ID.
connection_id = client.client_id()
for _ in range(STEPS):
    step()
print("half-way", flush=True)
sys.stdin.readline()
print("busy", flush=True)
while not select.select([sys.stdin], [], [], 0)[0]:
    step()
for _ in range(STEPS):
    step()

check(client.client_id(), connection_id)
check([int(item) for item in other.lrange("py:list", 0, -1)], list(range(1, next(numbers))))
check(len(set(other.scan_iter("py:*"))), 5)
check(client.info()["role"], "master")
