require "gearmesh"
require_relative "journal"

Gearmesh.handle("echo") { |input, job| { input:, attempt: job.attempt, key: job.key, metadata: job.metadata } }
Gearmesh.handle("size") { |input| [input.bytesize, input.encoding.name] }
Gearmesh.handle("repeat") { |count| "x" * count }
Gearmesh.handle("clock") { { times: [Time.now] } }
Gearmesh.handle("refuse") { raise Gearmesh::PermanentError.new("no such order", code: "NO_ORDER") }
Gearmesh.handle("flaky") { |_, job| job.attempt < 2 ? raise(IOError, "not \xFF yet") : "fine" }
Gearmesh.handle("vanish") { |_, job| job.attempt < 2 ? Thread.exit : "fine" }
Gearmesh.handle("note") { |name| Journal.note(name) }

Gearmesh.handle("block") do |name|
  Journal.note("#{name} starts")
  Journal.wait
rescue Gearmesh::Interrupted
  Journal.note("#{name} is interrupted")
end
