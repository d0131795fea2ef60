"""A Django site with django-redis or pymemcache. ../README.md describes its requests."""
import os
import time
from typing import Any

import django
from django.conf import settings
from django.contrib import admin
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.db import models, transaction
from django.http import HttpRequest, HttpResponse, HttpResponseNotFound, QueryDict
from django.urls import path
from django.views.decorators.cache import cache_page

BACKEND, LOCATION = {
    "redis": ("django_redis.cache.RedisCache", "redis://127.0.0.1:%s/0"),
    "memcached": ("django.core.cache.backends.memcached.PyMemcacheCache", "127.0.0.1:%s"),
}[os.environ["PROTOCOL"]]
PORTS = os.environ["CACHE_PORTS"].split()

settings.configure(
    SECRET_KEY="benchmark", ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__, USE_I18N=False, DEBUG_PROPAGATE_EXCEPTIONS=True,
    INSTALLED_APPS=["django.contrib.admin", "django.contrib.auth", "django.contrib.contenttypes"],
    CACHES={"default": {"BACKEND": BACKEND}},
    DATABASES={"default": {"ENGINE": "django.db.backends.mysql", "NAME": "site", "HOST": os.environ["DB_SOCKET"],
                           "CONN_MAX_AGE": None}})
django.setup()
os.register_at_fork(before=lambda: PORTS.append(PORTS.pop(0)),  # each worker connects to the next node
                    after_in_child=lambda: settings.CACHES["default"].update(LOCATION=LOCATION % PORTS[0]))


class Article(models.Model):
    version = models.IntegerField()

    class Meta:
        app_label, db_table = "news", "articles"


class ArticleAdmin(admin.ModelAdmin):
    """Deletes the key inside the admin's transaction, as a handler of post_save does."""

    def save_model(self, request: HttpRequest, article: Article, *_: Any) -> None:
        article.save()
        cache.delete(request.key)

    def log_change(self, *_: Any) -> None:
        time.sleep(0.1)  # for the rest of the transaction, such as inline forms

    def has_change_permission(self, *_: Any) -> bool:
        return True

    def response_change(self, request: HttpRequest, article: Article) -> HttpResponse:
        return HttpResponse(f"version {article.version}")


def render(request: HttpRequest, number: int) -> str:
    slow = {f"visit_{int(request.headers['Visit'])}": f"SLEEP({float(request.headers['Seconds'])})"}
    return f"version {Article.objects.extra(select=slow).get(id=number).version} at {time.time()}"


def read(request: HttpRequest, number: int) -> HttpResponse:
    return HttpResponse(cache.get_or_set(request.key, lambda: render(request, number), int(request.headers["Ttl"])))


def get_and_set(request: HttpRequest, number: int) -> HttpResponse:
    if (page := cache.get(request.key)) is None:
        cache.set(request.key, page := render(request, number), int(request.headers["Ttl"]))
    return HttpResponse(page)


def whole_page(request: HttpRequest, number: int) -> HttpResponse:
    return cache_page(int(request.headers["Ttl"]))(lambda _: HttpResponse(render(request, number)))(request)


def not_found(request: HttpRequest, number: int) -> HttpResponse:
    return cache_page(int(request.headers["Ttl"]))(lambda _: HttpResponseNotFound("version 0"))(request)


def edit(request: HttpRequest, number: int) -> HttpResponse:
    with transaction.atomic():
        article = Article.objects.get(id=number)
        article.version += 1
        article.save()
        transaction.on_commit(lambda: cache.delete(request.key))
    return HttpResponse(f"version {article.version}")


def commit_late(request: HttpRequest, number: int) -> HttpResponse:
    """Submits the admin's change form."""
    request.method, request.POST = "POST", QueryDict(f"version={Article.objects.get(id=number).version + 1}")
    request._files, request._dont_enforce_csrf_checks = {}, True
    return ArticleAdmin(Article, admin.site).change_view(request, str(number))


def serve(request: HttpRequest, view: Any, section: str, number: int) -> HttpResponse:
    request.key = f"page:{section}:{number}"
    time.sleep(max(float(request.headers["Start"]) - time.time(), 0))
    return view(request, number)


urlpatterns = [path(view.__name__ + "/<section>/<int:number>", serve, {"view": view})
               for view in (read, get_and_set, whole_page, not_found, edit, commit_late)]
application = get_wsgi_application()
for module in "django_redis.cache", "django_redis.client", "pymemcache":  # once, instead of in each worker
    __import__(module)
