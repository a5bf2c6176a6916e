require "json"

Gem::Specification.new do |spec|
  spec.name = "gearmesh"
  spec.version = JSON.parse(File.read(File.expand_path("../../package.json", __dir__))).fetch("version").tr("-", ".")
  spec.summary = "Active Job adapter, worker and client for the Gearmesh job server"
  spec.authors = ["The Gearmesh authors"]
  spec.license = "Apache-2.0"
  spec.required_ruby_version = ">= 3.1"
  spec.files = Dir.glob(["{exe,lib,sig}/**/*", "LICENSE"], base: __dir__)
  spec.bindir = "exe"
  spec.executables = %w[gearmesh-work gearmesh-import-sidekiq]
  spec.metadata["rubygems_mfa_required"] = "true"
end
