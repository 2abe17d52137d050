"""The Python side of languages.test.ts. With the argument `asyncio`, it prefers cashe.aio."""

import asyncio
import os
import queue
import sys
import threading
import traceback

import cashe
import cashe.aio
from cashe.v1 import kv_pb2

printing = threading.Lock()
rows = queue.SimpleQueue()
locks = {}


def connect(say, url):
    try:
        cashe.connect(url).close()
        say("connected")
    except ValueError as error:
        say("invalid", error)


def increment(say, key):
    say(client.kv.Increment(kv_pb2.IncrementRequest(key=key)).count)


def cached(say, key):
    def load():
        say("loading")
        return rows.get()

    say(client.cached(key, load, ttl=600, tags=[f"tag:{key}"]).decode())


def row(say, value):
    rows.put(value.encode())


def watch(say, prefix):
    for response in client.watch(kv_pb2.WatchRequest(prefix=prefix, current_values=True)):
        show(say, response)
    say("ended")


def show(say, response):
    if response.phase == kv_pb2.WATCH_PHASE_COMPLETE:
        say("complete")
    for change in response.changes:
        say(change.value.decode())


def hold(say, key, held):
    locks[key] = held
    say("held")
    held.lost.wait()
    say("lost")


def lock(say, key, ttl):
    hold(say, key, client.lock(key, ttl=float(ttl)))


def try_lock(say, key, ttl):
    hold(say, key, client.lock(key, ttl=float(ttl), wait=0))


def register(say, key, ttl, value):
    hold(say, key, client.register(key, value.encode(), ttl=float(ttl)))


def release(say, key):
    locks[key].release()
    say("released")


def close(say, _):
    if uses_asyncio:
        on_loop(async_client.close())
    client.close()
    say("closed")


def elect(say, key, ttl, candidate):
    def lead(leadership):
        say("elected")
        leadership.lost.wait()
        say("deposed")

    client.elect(key, lead, candidate=candidate, ttl=float(ttl))


async def async_increment(say, key):
    say((await async_client.kv.Increment(kv_pb2.IncrementRequest(key=key))).count)


async def async_cached(say, key):
    async def load():
        say("loading")
        return await asyncio.to_thread(rows.get)

    say((await async_client.cached(key, load, ttl=600, tags=[f"tag:{key}"])).decode())


async def async_watch(say, prefix):
    request = kv_pb2.WatchRequest(prefix=prefix, current_values=True)
    async for response in async_client.watch(request):
        show(say, response)
    say("ended")


def on_loop(coroutine):
    return asyncio.run_coroutine_threadsafe(coroutine, loop).result()


def run(number, name, *arguments):
    def say(*words):
        with printing:
            print(number, *words, flush=True)

    try:
        if uses_asyncio and f"async_{name}" in globals():
            on_loop(globals()[f"async_{name}"](say, *arguments))
        else:
            globals()[name](say, *arguments)
    except cashe.LockHeldError:
        say("taken")
    except cashe.CasheError as error:
        say("outage" if error.temporary else error)
    except Exception:
        traceback.print_exc()
        os._exit(1)


uses_asyncio = "asyncio" in sys.argv
with cashe.connect() as client:
    if uses_asyncio:
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()
        async_client = on_loop(cashe.aio.connect())
    for line in sys.stdin:
        threading.Thread(target=run, args=line.split(), daemon=True).start()
# The commands' threads may still be printing, which a normal exit does not allow.
os._exit(0)
