import os
import sys
from urllib.parse import urlsplit

import gearmesh

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["127.0.0.1"]
ROOT_URLCONF = "urls"
INSTALLED_APPS = ["gearmesh.django", "django.contrib.contenttypes", "store"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["DATABASE"]}}
if "gearmesh_worker" in sys.argv:
    # Disables all existing loggers.
    LOGGING = {"version": 1}
if (url := urlsplit(os.environ.get("TEST_DATABASE_URL", ""))).port:
    DATABASES["default"] = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": url.path[1:],
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": url.password,
    }
TASKS = {
    "default": {
        "BACKEND": "gearmesh.django.Backend",
        "QUEUES": os.environ.get("QUEUES", "default slow").split(),
        "OPTIONS": {
            "TIMEOUT": 120,
            "TASK_OPTIONS": {
                "store.tasks.flaky": {"attempts": 3, "backoff": gearmesh.Backoff(initial=0.001)},
                "store.tasks.divide": {"on_failure": os.environ.get("ON_FAILURE_OF_DIVIDE")},
            },
            "JOB_OPTIONS": {"on_failure": os.environ.get("ON_FAILURE")},
        },
    }
}
