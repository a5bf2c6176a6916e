#!/usr/bin/env bash
# Creates the two environments in which the Python SDK is tested: build/python/oldest and build/python/newest.
# The second needs Python 3.12. If python3 is older, micromamba installs it from conda-forge.
set -euo pipefail
cd "$(dirname "$0")/../../.."

# fill NAME: installs the packages of NAME.txt, and makes the sources of the SDK importable.
fill() {
  local python=build/python/$1/bin/python
  "$python" -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-compile -r "sdk/python/tools/$1.txt"
  echo "$PWD/sdk/python/src" >"$("$python" -c 'import site; print(site.getsitepackages()[0])')/gearmesh.pth"
}

python3 -m venv build/python/oldest
fill oldest

if python3 -c 'import sys; sys.exit(sys.version_info < (3, 12))'; then
  python3 -m venv build/python/newest
elif [ ! -x build/python/newest/bin/python ]; then
  micromamba create -y -q -p "$PWD/build/python/newest" -c conda-forge python=3.12 pip
fi
fill newest
