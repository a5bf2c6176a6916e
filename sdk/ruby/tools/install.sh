#!/usr/bin/env bash
# install.sh SUITE…: unpacks Ruby, Rails, Sidekiq and RuboCop of these suites of Debian into build/ruby/SUITE. The script `ruby` in
# that folder runs them with the C library of the suite. It needs apt, but no root, and changes nothing outside build/.
set -euo pipefail
target=$(cd "$(dirname "$0")/../../.." && pwd)/build/ruby
mkdir -p "$target"
for suite in "$@"; do
  root=$target/$suite
  [ -d "$root" ] && continue
  work=$root.download
  mkdir -p "$work"/{lists,archives}/partial
  cd "$work"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $suite main" >sources.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State=$work" -o "Dir::Cache=$work"
    -o Dir::State::status=/dev/null -o Acquire::Languages=none -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update
  "${apt[@]}" install --simulate --no-install-recommends ruby ruby-{railties,activejob,activerecord,actionmailer,sqlite3,sidekiq,bundler} rubocop |
    awk '$1 == "Inst" && $2 ~ /^(ruby|lib|zlib|racc|rake|rubocop)/ && $2 !~ /^lib(js|node|perl)/ { print $2 }' | xargs "${apt[@]}" download
  for package in *.deb; do dpkg-deb --extract "$package" root; done
  # Debian names the folders of gems, data and settings by absolute paths.
  sed -i -E "s#(['\"])/(usr|var)#\1$root/\2#g; s#File.join\('/', '(usr|var)'#File.join('$root', '\1'#g" \
    root/usr/lib/ruby/vendor_ruby/rubygems/defaults/operating_system.rb
  { grep -rlZ "'/usr/share/ruby-" root/usr/lib/ruby/vendor_ruby || true; } | xargs -0 -r sed -i "s#'/usr/share/ruby-#'$root/usr/share/ruby-#"
  find root -type l -lname '/*' -printf '%p %l\n' | while read -r link to; do ln -sfn "$root$to" "$link"; done
  program=$(cd root && echo usr/bin/ruby[0-9].[0-9])
  loader=$(cd root && find . -type f -name 'ld-linux*.so.*' -print -quit)
  machine=$(basename "$(dirname "$loader")")
  version=${program#usr/bin/ruby}.0
  folders=("$root"/usr/lib/{ruby/vendor_ruby,"$machine/ruby/vendor_ruby/$version","ruby/$version","$machine/ruby/$version"})
  # RubyGems needs RUBYLIB to load. Afterwards, gems must come before these folders, and those of the system must go.
  echo "\$LOAD_PATH.replace(ENV.delete('RUBYLIB').split(':'))" >root/load_path.rb
  cat >root/ruby <<SCRIPT
#!/bin/sh
export RUBYLIB="$(IFS=: && echo "${folders[*]}")"
exec "$root/$loader" --library-path "$root/usr/lib/$machine:$root/lib/$machine" "$root/$program" -r "$root/load_path.rb" "\$@"
SCRIPT
  chmod +x root/ruby
  mv root "$root"
  rm -rf "$work"
done
