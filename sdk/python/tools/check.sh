#!/usr/bin/env bash
# Lints all Python of the repository, checks the types of the SDK, and checks that its stubs and its reference are up to date.
set -uo pipefail
cd "$(dirname "$0")/../../.."
tools=$PWD/build/python/newest/bin
status=0
"$tools/ruff" check || status=1
"$tools/ruff" format --check sdk/python || status=1
(cd sdk/python && "$tools/mypy") || status=1
build/python/oldest/bin/python sdk/python/tools/generate.py --check || status=1
"$tools/python" sdk/python/tools/reference.py --check || status=1
exit $status
