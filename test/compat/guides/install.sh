#!/usr/bin/env bash
# Installs the libraries for the tests of this folder in build/guides: BullMQ, NestJS, Celery and the Python SDK.
set -euo pipefail
cd "$(dirname "$0")/../../.."
target=$PWD/build/guides
mkdir -p "$target"
cp test/compat/guides/package.json test/compat/guides/package-lock.json "$target"
npm ci --prefix "$target" --ignore-scripts
python3 -m venv "$target/python"
"$target/python/bin/python" -m pip install --quiet --disable-pip-version-check 'celery[redis]==5.7.0' --editable sdk/python
