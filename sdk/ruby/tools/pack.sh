#!/usr/bin/env bash
# pack.sh FOLDER: writes gearmesh-VERSION.gem, with the version of package.json. RUBY names another interpreter.
set -euo pipefail
out=$(mkdir -p "${1:?usage: pack.sh FOLDER}" && cd "$1" && pwd)
cd "$(dirname "$0")/.."
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
mkdir -p "$temporary/sdk/ruby"
cp ../../package.json "$temporary"
cp -R exe lib sig gearmesh.gemspec ../../LICENSE "$temporary/sdk/ruby"
cd "$temporary/sdk/ruby"
"${RUBY:-ruby}" -r rubygems/gem_runner -e 'Gem::GemRunner.new.run(%w[build --silent gearmesh.gemspec])'
mv gearmesh-*.gem "$out"
