name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      part:
        description: A part of the long tier, which runs instead of the usual checks.
        type: string
        default: ""
permissions:
  contents: read
jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # .ci/run installs its programs as root on Debian. The tests create namespaces and mounts, and need a reaper of orphans.
    container:
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # The long tier reads the tests and guides of releases from the history.
          fetch-depth: ${{ inputs.part && '0' || '1' }}
      - uses: actions/setup-go@v6
        with:
          go-version-file: sdk/go/go.mod
          cache-dependency-path: sdk/go/go.sum
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The checkout belongs to the user of the runner.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run ${PART:+long "$PART"}
        env:
          PART: ${{ inputs.part }}
  macos:
    if: ${{ !inputs.part }}
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci && npm test
  # Windows runs no node, but builds the package for an installation from git.
  windows:
    if: ${{ !inputs.part }}
    runs-on: windows-2025
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci
      - run: node dist/gearmesh.mjs version
