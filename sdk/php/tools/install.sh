#!/usr/bin/env bash
# install.sh SUITE…: unpacks Laravel and Symfony of these suites of Debian into build/php/SUITE, which the tests use as PHP's
# include path. It needs apt, but no root, and changes nothing outside build/.
set -euo pipefail
target=$(cd "$(dirname "$0")/../../.." && pwd)/build/php
mkdir -p "$target"
for suite in "$@"; do
  [ -d "$target/$suite" ] && continue
  work=$target/$suite.download
  mkdir -p "$work"/{lists,archives}/partial
  cd "$work"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $suite main" >sources.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State=$work" -o "Dir::Cache=$work"
    -o Dir::State::status=/dev/null -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update
  "${apt[@]}" install --simulate --no-install-recommends php-cli php-laravel-framework php-predis \
    php-symfony-{messenger,redis-messenger,framework-bundle,yaml,serializer,property-access} |
    awk '$1 == "Inst" && $2 ~ /^php-/ { print $2 }' | xargs "${apt[@]}" download
  for package in *.deb; do dpkg-deb --extract "$package" root; done
  # Some autoloaders name their dependencies by absolute paths.
  { grep -rlZ /usr/share/php/ root/usr/share/php || true; } | xargs -0 -r sed -i "s|/usr/share/php/|$target/$suite/|g"
  # Debian moves the default configuration of Laravel without telling its loader.
  sed -i "s|/../../../../config'|/../../config'|" root/usr/share/php/Illuminate/Foundation/Bootstrap/LoadConfiguration.php
  mv root/usr/share/php "$target/$suite"
  rm -rf "$work"
done
