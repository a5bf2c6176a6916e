#!/usr/bin/env bash
# pack.sh FOLDER: writes gearmesh-php-VERSION.tar.gz, for a Composer repository of the type "artifact".
set -euo pipefail
out=$(mkdir -p "${1:?usage: pack.sh FOLDER}" && cd "$1" && pwd)
cd "$(dirname "$0")/.."
version=$(sed -n 's/^  "version": "\(.*\)",$/\1/p' ../../package.json)
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
cp -R src ../../LICENSE "$temporary"
sed "s/^  \"type\":/  \"version\": \"$version\", \"type\":/" composer.json >"$temporary/composer.json"
tar -czf "$out/gearmesh-php-$version.tar.gz" -C "$temporary" composer.json LICENSE src
