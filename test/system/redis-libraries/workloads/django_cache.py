# Many values in one call, and a large cached page.
import sys

import django
from django.conf import settings
from django.core.cache import cache
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from django.views.decorators.cache import cache_page

backend = {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": sys.argv[1]}
settings.configure(ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, CACHES={"default": backend})
django.setup()

values = {f"key:{n}": f"{n:04}" * 256 for n in range(2000)}
assert cache.set_many(values, 3600) == []
assert cache.get_many(values) == values
cache.delete_many(values)
assert cache.get_many(values) == {}

PAGE = b"page" * 500_000
renders = 0


@cache_page(3600)
def report(request):
    global renders
    renders += 1
    return HttpResponse(PAGE)


urlpatterns = [path("report", report)]
for _ in range(2):
    response = Client().get("/report")
    assert (response.status_code, response.content) == (200, PAGE)
assert renders == 1
