"""A Django site with Celery, and a program with pymemcache. Their settings for Corral are the blocks of the page."""
import sys
import threading
import time
from collections import Counter

import celery
import django
from django.conf import settings
from django.core.cache import cache
from django.http import HttpResponse
from django.urls import path

import page_django
from page_pymemcache import connect

settings.configure(SECRET_KEY="test", ROOT_URLCONF=sys.modules[__name__], ALLOWED_HOSTS=["*"],
                   MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
                   **{name: value for name, value in vars(page_django).items() if name.isupper()})
django.setup()
jobs = celery.Celery()
jobs.config_from_object(settings, namespace="CELERY")
queries = Counter()
mailed = []


class Memcached(threading.local):
    def __init__(self):
        client = connect()
        self.get, self.set = client.get, client.set


memcached = Memcached()


def cached(client, name):
    html = client.get(f"page:{name}")
    if html is None:
        queries[name] += 1
        time.sleep(0.3 if name.startswith("slow") else 0)
        html = name.encode()
        client.set(f"page:{name}", html, 600)
    return html


def memcached_page(name):
    return cached(memcached, name)


@jobs.task
def mail(name):
    mailed.append(name)


def log_in(request, name):
    request.session["user"] = name
    mail.delay(name)
    return HttpResponse()


urlpatterns = [path("page/<name>", lambda request, name: HttpResponse(cached(cache, name))),
               path("login/<name>", log_in),
               path("user", lambda request: HttpResponse(request.session.get("user", "")))]
