name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  checks:
    uses: ./.github/workflows/ci.yml
  # The parts of the long tier that test consensus, storage and the state machine.
  core:
    strategy:
      fail-fast: false
      matrix:
        part: [simulation, bugs, seeds, clusters, releases, torture, volume, chaos]
    uses: ./.github/workflows/ci.yml
    with:
      part: ${{ matrix.part }}
  publish:
    needs: [checks, core]
    # This runner has Docker, Helm, Maven with Java 17, Python, Ruby and gh.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - name: Derive the names from the repository and the tag
        run: |
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_ENV"
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
      - name: Build
        run: |
          npm ci
          npm run release -- --tag "$GITHUB_REF_NAME" --image "$IMAGE"
          label="org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          docker build --label "$label" -f deploy/Dockerfile -t "$IMAGE:$VERSION" .
          docker build --label "$label" -f deploy/agent.Dockerfile -t "$IMAGE/agent:$VERSION" .
          docker run --rm "$IMAGE:$VERSION" version
          docker run --rm "$IMAGE/agent:$VERSION" version
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          docker push "$IMAGE:$VERSION"
          docker push "$IMAGE/agent:$VERSION"
          helm push "build/release/gearmesh-chart-$VERSION.tgz" "oci://$IMAGE/charts"
          gh release create "$GITHUB_REF_NAME" build/release/* --verify-tag --prerelease=${{ contains(github.ref_name, '-') }} \
            --notes "Changes: $GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md"
