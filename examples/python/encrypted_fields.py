"""Encrypts fields with JWE and a key for each customer: docs/operating/personal-data.md.

It needs the package joserfc, and exchanges jobs with ../encrypted-fields.ts.

    python -m gearmesh work encrypted_fields:app
    python encrypted_fields.py CUSTOMER NAME
"""

import os
import re
import sys
from pathlib import Path

from joserfc import jwe
from joserfc.jwk import OctKey

import gearmesh

KEYS = Path(os.environ.get("CUSTOMER_KEYS", "keys"))
REGISTRY = jwe.JWERegistry(algorithms=["dir", "A256GCM"])
# The default of 64 KiB would reject values that TypeScript writes.
REGISTRY.max_ciphertext_length = 64 * 1024 * 1024

app = gearmesh.App()


def key_of(customer: str) -> OctKey:
    """Replace this function to use your store of secrets. Only a key that is certainly gone may end the retries."""
    if not re.fullmatch(r"[\w-]+", customer, re.ASCII):
        raise gearmesh.PermanentError("invalid customer id", code="BAD_CUSTOMER")
    # A missing key may only be late, as in a volume of Kubernetes, so that job is retried.
    text = (KEYS / customer).read_text().strip()
    if text == "deleted":
        raise gearmesh.PermanentError("the key was deleted", code="KEY_DELETED")
    return OctKey.import_key(bytes.fromhex(text))


def encrypt(customer: str, text: str) -> str:
    return jwe.encrypt_compact({"alg": "dir", "enc": "A256GCM"}, text, key_of(customer), registry=REGISTRY)


def decrypt(customer: str, value: str) -> str:
    return (jwe.decrypt_compact(value, key_of(customer), registry=REGISTRY).plaintext or b"").decode()


@app.function("greet")
def greet(customer: str, name: str) -> dict[str, str]:
    return {"greeting": encrypt(customer, f"Hello, {decrypt(customer, name)}")}


if __name__ == "__main__":
    customer, name = sys.argv[1:]
    job = greet.using(key=customer).submit(customer, encrypt(customer, name))
    print(decrypt(customer, job.result()["greeting"]))
