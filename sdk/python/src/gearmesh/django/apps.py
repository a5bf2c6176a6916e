from django.apps import AppConfig


class GearmeshConfig(AppConfig):
    name = "gearmesh.django"
    label = "gearmesh"
