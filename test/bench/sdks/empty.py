"""An app whose handler does nothing."""

import os

import gearmesh

app = gearmesh.App()


@app.function(os.environ["FUNCTION"])
def empty(payload: bytes) -> None:
    pass
