#!/usr/bin/env bash
# Runs RuboCop on the gem and its tests, validates the signatures, and checks the size of the gem. Needs `install.sh bookworm`.
set -euo pipefail
cd "$(dirname "$0")/.."
debian=../../build/ruby/bookworm
LINES_MAX=1500
"$debian/ruby" "$debian/usr/bin/rubocop" --cache false --format quiet
"$debian/ruby" "$debian"/usr/bin/rbs[0-9]* -I sig validate --silent
lines=$(find exe lib -type f -exec cat {} + | wc -l)
[ "$lines" -le $LINES_MAX ] || { echo "sdk/ruby: exe and lib have $lines lines, and may have $LINES_MAX" >&2 && exit 1; }
