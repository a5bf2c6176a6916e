#!/usr/bin/env bash
# Checks the Go SDK with gofmt, go vet and staticcheck. `check.sh compile` only fills the build cache, for the checks and the tests.
set -euo pipefail
cd "$(dirname "$0")"
# The flags of test/support/go.ts. Each further combination would compile the standard library again.
export GOFLAGS='-race -trimpath -buildvcs=false'

go mod tidy -diff
go build ./... google.golang.org/protobuf/cmd/protoc-gen-go
go vet ./...
[ "${1:-}" != compile ] || exit 0

unformatted=$(gofmt -l . ../../test)
[ -z "$unformatted" ] || { echo "run gofmt -w on: $unformatted"; exit 1; }
# Both ways run the same release. The installed program saves its compilation.
if [[ $(staticcheck -version 2>/dev/null) == 'staticcheck 2026.1 '* ]]; then
  staticcheck ./...
else
  GOFLAGS=-buildvcs=false go run honnef.co/go/tools/cmd/staticcheck@v0.7.0 ./...
fi
