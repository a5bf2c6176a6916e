#!/usr/bin/env bash
# Writes the npm tarball, the wheel, the Composer archive, the gem, the jar, the chart package and SHA256SUMS to build/release. Publishes nothing.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
  echo "release: $1" >&2
  exit 1
}

version=$(node -p 'require("./package.json").version')
image=
while [ $# -gt 0 ]; do
  case $1 in
    --tag)
      [ "${2:-}" = "v$version" ] || fail "--tag: expected v$version, the version in package.json"
      [ -z "$(git status --porcelain 2>&1)" ] || fail '--tag: expected a checkout without changes'
      ;;
    --image)
      image=${2:-}
      [[ $image =~ ^[a-z0-9.-]+(:[0-9]+)?(/[a-z0-9._-]+)+$ ]] || fail '--image: expected REGISTRY/NAME in lower case, without a tag'
      ;;
    *) fail 'usage: npm run release -- [--tag vVERSION] [--image REPOSITORY]' ;;
  esac
  shift 2
done
for program in helm mvn python3 ruby shasum; do
  command -v "$program" >/dev/null || fail "$program is not installed"
done

rm -rf build/release
temporary=$(mktemp -d)
trap 'rm -rf "$temporary"' EXIT
out=$temporary/release
mkdir -p "$out" build

cp -R k8s/chart "$temporary/chart"
cp LICENSE "$temporary/chart"
sed "s|^  repository: \"\"|  repository: \"$image\"|" k8s/chart/values.yaml >"$temporary/chart/values.yaml"
helm package "$temporary/chart" --destination "$temporary" >/dev/null
# Helm and npm give their archives the same name.
chart=$out/gearmesh-chart-$version.tgz
mv "$temporary/gearmesh-$version.tgz" "$chart" || fail "k8s/chart/Chart.yaml: expected the version $version"
values=monitoring.enabled=true,grafanaDashboard.enabled=true
[ -n "$image" ] || values+=,image.repository=gearmesh
KUBECONFIG=/dev/null helm template gearmesh "$chart" --set "$values" >/dev/null

python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$out" ./sdk/python
python_version=$(echo "$version" | sed 's/-dev$/.dev0/; s/-rc\./rc/')
[ -f "$out/gearmesh-$python_version-py3-none-any.whl" ] || fail "sdk/python/pyproject.toml: expected the version $python_version"

sdk/php/tools/pack.sh "$out"
sdk/ruby/tools/pack.sh "$out"

mvn -B -q -f sdk/java package -DskipTests
cp "sdk/java/target/gearmesh-$version.jar" "$out" || fail "sdk/java/pom.xml: expected the version $version"
cp sdk/java/pom.xml "$out/gearmesh-$version.pom"

npm run --silent prepare
npm pack --loglevel=error --pack-destination "$out" >/dev/null

(cd "$out" && shasum -a 256 gearmesh-* | tee SHA256SUMS)
mv "$out" build/release
