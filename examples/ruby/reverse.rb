# A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them.
require 'digest'
require 'securerandom'
require 'gearmesh/v1/job_services_pb'
require 'gearmesh/v1/payloads_services_pb'
require 'gearmesh/v1/worker_services_pb'

V1 = Gearmesh::V1
$stdout.sync = true

# Sends each call to one node after the other, until one answers. All calls of this program are safe to repeat.
module Cluster
  TEMPORARY = [GRPC::Unavailable, GRPC::Aborted, GRPC::DeadlineExceeded, GRPC::Unknown, GRPC::Internal, GRPC::Cancelled].freeze
  OPTIONS = {
    'grpc.keepalive_time_ms' => 10_000, 'grpc.keepalive_timeout_ms' => 5000, 'grpc.http2.ping_timeout_ms' => 5000,
    'grpc.http2.max_pings_without_data' => 0, 'grpc.max_reconnect_backoff_ms' => 2000, 'grpc.enable_http_proxy' => 0,
    # A stream that the library repeats can hang for ever, so only this program repeats calls.
    'grpc.enable_retries' => 0
  }.freeze
  CA = ENV.fetch('GEARMESH_TLS_CA', nil)
  METADATA = { 'gearmesh-blobs' => 'download' }
  METADATA['authorization'] = "Bearer #{ENV['GEARMESH_TOKEN']}" if CA && ENV['GEARMESH_TOKEN']
  @channels = ENV.fetch('GEARMESH_ENDPOINT', '127.0.0.1:7730').split(',').map do |endpoint|
    GRPC::Core::Channel.new(endpoint, OPTIONS, CA ? GRPC::Core::ChannelCredentials.new(File.read(CA)) : :this_channel_is_insecure)
  end

  # Yields a stub and the options of a call. A stream has no deadline: pass `seconds: nil`. The repetitions end at `limit`.
  def self.call(service, seconds: 10, limit: Float::INFINITY, pause: 0.5, longest_pause: 5.0)
    channel = @channels.first
    stub = service::Stub.new('', :this_channel_is_insecure, channel_override: channel)
    yield stub, { metadata: METADATA.dup, deadline: seconds && (Time.now + seconds) }
  rescue GRPC::BadStatus => e
    raise if !temporary?(e) || now > limit

    warn "trying again: #{e.details}"
    @channels = @channels.rotate if @channels.first.equal?(channel)
    sleep rand((pause / 5)..pause)
    # A growing pause lets an overloaded cluster recover.
    pause = [2 * pause, longest_pause].min
    retry
  end

  # RESOURCE_EXHAUSTED is final only if it has details without a RetryInfo: the request is too large.
  def self.temporary?(error)
    return TEMPORARY.include?(error.class) unless error.is_a?(GRPC::ResourceExhausted)

    details = error.metadata.to_h['grpc-status-details-bin']
    details.nil? || details.to_s.b.include?('google.rpc.RetryInfo')
  end
end

def now
  Process.clock_gettime(Process::CLOCK_MONOTONIC)
end

# With its own id, a repeated submission creates no second job.
def ulid
  number = ((Time.now.to_f * 1000).to_i << 80) | SecureRandom.random_number(1 << 80)
  number.to_s(32).rjust(26, '0').tr('a-v', 'ABCDEFGHJKMNPQRSTVWXYZ')
end

CHUNK_BYTES = 128 * 1024
# The default duration of a lease, for an answer without a remaining time.
LEASE = { remaining: { seconds: 60 } }.freeze
EXTEND_SECONDS = 5
# Time for which a job may continue after SIGTERM.
FINISH_SECONDS = 10

# Returns the field for a payload or result. More than one chunk is uploaded first.
def content(field, bytes)
  return { field => bytes.b } if bytes.bytesize <= CHUNK_BYTES

  chunks = (0...bytes.bytesize).step(CHUNK_BYTES).map { |at| V1::UploadPayloadRequest.new(data: bytes.byteslice(at, CHUNK_BYTES).b) }
  { "#{field}_blob": Cluster.call(V1::PayloadService, seconds: nil) { |node, options| node.upload_payload(chunks, **options) }.to_h[:blob] }
end

def download(blob, **fields)
  request = V1::DownloadPayloadRequest.new(**fields)
  bytes = Cluster.call(V1::PayloadService, seconds: nil) { |node, options| node.download_payload(request, **options).map(&:data).join }
  raise IOError, 'the download is damaged' unless Digest::SHA256.digest(bytes) == blob[:sha256]

  bytes
end

def submit(text)
  spec = V1::JobSpec.new(**content(:payload, text), id: ulid, function: 'reverse')
  Cluster.call(V1::JobService) { |node, options| node.submit_job(V1::SubmitJobRequest.new(job: spec), **options) }
  watch = V1::WatchJobRequest.new(job_id: spec.id)
  # `to_h` copies nested messages. With protobuf 3.21, their accessors can return a wrong object after a garbage collection.
  ended = Cluster.call(V1::JobService, seconds: nil) { |node, options| node.watch_job(watch, **options).to_a.last }.to_h
  abort "job #{spec.id}: #{ended.dig(:error, :message)}" unless ended[:state] == :JOB_STATE_SUCCEEDED
  ended[:result_blob] ? download(ended[:result_blob], job_id: spec.id, part: :PAYLOAD_PART_RESULT) : ended[:result].to_s
end

def handle(text)
  text.reverse
end

# Strings of protobuf must be UTF-8, but an exception can quote any bytes.
def utf8(text)
  text.to_s.byteslice(0, 16_000).force_encoding('UTF-8').scrub
end

# The calls that extend or end a lease have shorter pauses, so that they arrive before the lease ends.
def workers(method, request, **limits)
  limits[:longest_pause] = 1.0 unless method == :lease_jobs
  Cluster.call(V1::WorkerService, **limits) { |node, options| node.public_send(method, request, **options) }.to_h
end

# Reports a failure or a release. The cluster rejects it if the lease has ended.
def report(method, request)
  workers(method, request)
rescue GRPC::BadStatus => e
  warn "the outcome of job #{request.job_id} was rejected: #{e.details}"
end

# Returns the next job, if the cluster has answered with one.
def run(job, lease, poll)
  payload = job[:payload_blob] ? download(job[:payload_blob], **lease, part: :PAYLOAD_PART_PAYLOAD) : job[:payload].to_s.dup
  result = content(:result, handle(payload.force_encoding('UTF-8')))
  workers(:complete_job, V1::CompleteJobRequest.new(**lease, **result, next: $stopped_at ? nil : poll)).dig(:next, :assignments, 0)
rescue Exception => e # StandardError lacks LoadError, SystemStackError and the exception of `exit`.
  error = { code: e.class.to_s, message: utf8(e.message), stack: utf8(e.backtrace&.join("\n")) }
  report(:fail_job, V1::FailJobRequest.new(**lease, retryable: true, error: error))
  nil
end

# Extends the lease until the thread ends. Returns false earlier at a cancellation, a lost lease or FINISH_SECONDS after the stop.
def keep_lease(job, thread)
  request = V1::ExtendLeasesRequest.new(lease_tokens: [job[:lease_token]])
  status = job[:lease] || LEASE
  asked = now
  until status[:cancel_requested]
    ends = asked + status.dig(:remaining, :seconds).to_i + (status.dig(:remaining, :nanos).to_i / 1e9)
    loop do
      return true if thread.join(0.2)
      return false if $stopped_at && now > $stopped_at + FINISH_SECONDS
      break if now > [asked + EXTEND_SECONDS, ends].min
    end
    asked = now
    extension = workers(:extend_leases, request, limit: ends)[:extensions].first
    return false if extension[:error]

    status = extension[:lease] || LEASE
  end
  false
rescue GRPC::BadStatus
  false
end

# Runs the job in a thread. A job that is stopped early is returned, which uses no attempt.
def supervise(job, poll)
  lease = job.slice(:job_id, :lease_token)
  thread = Thread.new { run(job, lease, poll) } unless $stopped_at
  return thread.value if thread && keep_lease(job, thread)

  thread&.kill&.join(5)
  report(:release_job, V1::ReleaseJobRequest.new(**lease, reason: thread ? 'the worker has stopped it' : 'NOT_STARTED'))
  nil
end

def work
  poll = V1::LeaseJobsRequest.new(worker_name: 'ruby', functions: ['reverse'], wait: { seconds: 3 }, request_id: SecureRandom.uuid)
  until $stopped_at
    job = workers(:lease_jobs, poll).dig(:assignments, 0)
    while job
      # The request_id changes only after a job was received. Until then, each call returns the same lease.
      poll.request_id = SecureRandom.uuid
      job = supervise(job, poll)
    end
  end
end

case ARGV.shift
when 'work'
  worker = Thread.new { work }
  begin
    worker.join
  rescue SignalException
    $stopped_at = now
    worker.join(25)
  end
when 'submit' then (ARGV.empty? ? $stdin.each_line(chomp: true) : ARGV).each { |text| puts submit(text) }
else abort 'usage: reverse.rb work | submit [TEXT...]'
end
