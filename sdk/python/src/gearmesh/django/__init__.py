"""Backend for `django.tasks`, and the Django app with its worker command. Needs Django 6.0 or later."""

from gearmesh.django._backend import Backend

__all__ = ["Backend"]
