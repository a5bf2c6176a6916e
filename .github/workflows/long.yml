name: Long tier
on:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      list: ${{ steps.read.outputs.list }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Read the parts from .ci/run
        id: read
        run: |
          list=$(sed -n 's/^PARTS=(\(.*\))$/\1/p' .ci/run | jq --raw-input --compact-output --exit-status 'split(" ")')
          echo "list=$list" >> "$GITHUB_OUTPUT"
  long:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.list) }}
    uses: ./.github/workflows/ci.yml
    with:
      part: ${{ matrix.part }}
