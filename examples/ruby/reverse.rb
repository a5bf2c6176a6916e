# A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them.
require 'securerandom'
require 'gearmesh/v1/job_services_pb'
require 'gearmesh/v1/payloads_services_pb'
require 'gearmesh/v1/worker_services_pb'

V1 = Gearmesh::V1
$stdout.sync = true

# Sends each call to one node after the other, until one answers. All calls of this program are safe to repeat.
class Cluster
  TEMPORARY = [GRPC::Unavailable, GRPC::Aborted, GRPC::DeadlineExceeded, GRPC::Unknown, GRPC::Internal, GRPC::Cancelled].freeze

  def initialize(service)
    @stubs = ENV.fetch('GEARMESH_ENDPOINT', '127.0.0.1:7730').split(',').map do |endpoint|
      service::Stub.new(endpoint, :this_channel_is_insecure, timeout: 15, channel_args: { 'grpc.enable_http_proxy' => 0 })
    end
  end

  def call
    yield @stubs.first
  rescue *TEMPORARY => e
    warn "trying the next node: #{e.details}"
    @stubs.rotate!
    sleep rand(0.1..0.5)
    retry
  end
end

# With its own id, a repeated submission creates no second job.
def ulid
  number = ((Time.now.to_f * 1000).to_i << 80) | SecureRandom.random_number(1 << 80)
  number.to_s(32).rjust(26, '0').tr('a-v', 'ABCDEFGHJKMNPQRSTVWXYZ')
end

JOBS, WORKERS, PAYLOADS = [V1::JobService, V1::WorkerService, V1::PayloadService].map { |service| Cluster.new(service) }
CHUNK_BYTES = 128 * 1024

# Returns the field for a payload or result. More than one chunk is uploaded first.
def content(field, bytes)
  return { field => bytes.b } if bytes.bytesize <= CHUNK_BYTES

  chunks = (0...bytes.bytesize).step(CHUNK_BYTES).map { |at| V1::UploadPayloadRequest.new(data: bytes.byteslice(at, CHUNK_BYTES).b) }
  { "#{field}_blob": PAYLOADS.call { |node| node.upload_payload(chunks, deadline: Time.now + 600) }.to_h[:blob] }
end

def download(job_id, part)
  request = V1::DownloadPayloadRequest.new(job_id: job_id, part: part)
  PAYLOADS.call { |node| node.download_payload(request, deadline: Time.now + 600).map(&:data).join }
end

def submit(text)
  spec = V1::JobSpec.new(**content(:payload, text), id: ulid, function: 'reverse')
  JOBS.call { |node| node.submit_job(V1::SubmitJobRequest.new(job: spec)) }
  ended = JOBS.call { |node| node.watch_job(V1::WatchJobRequest.new(job_id: spec.id)).to_a.last }
  abort "job #{spec.id}: #{ended.error.message}" unless ended.state == :JOB_STATE_SUCCEEDED
  ended.result_blob ? download(spec.id, :PAYLOAD_PART_RESULT) : ended.result
end

def handle(text)
  text.reverse
end

# Strings of protobuf must be UTF-8, but an exception can quote any bytes.
def utf8(text)
  text.to_s.byteslice(0, 16_000).force_encoding('UTF-8').scrub
end

# Reports a failure or a release. The cluster rejects it if the lease has ended.
def report(method, request)
  WORKERS.call { |node| node.public_send(method, request) }
rescue GRPC::BadStatus => e
  warn "the outcome of job #{request.job_id} was rejected: #{e.details}"
end

def run(job, lease)
  payload = job[:payload_blob] ? download(job[:job_id], :PAYLOAD_PART_PAYLOAD) : job[:payload].to_s.dup
  request = V1::CompleteJobRequest.new(**lease, **content(:result, handle(payload.force_encoding('UTF-8'))))
  WORKERS.call { |node| node.complete_job(request) }
rescue Exception => e # StandardError lacks LoadError, SystemStackError and the exception of `exit`.
  error = { code: e.class.to_s, message: utf8(e.message), stack: utf8(e.backtrace&.join("\n")) }
  report(:fail_job, V1::FailJobRequest.new(**lease, retryable: true, error: error))
end

# Runs the job in a thread, and extends its lease of one minute. A stopping worker returns the job, which uses no attempt.
def supervise(job)
  lease = job.slice(:job_id, :lease_token)
  thread = Thread.new { run(job, lease) } unless $stopping
  (1..).each do |second|
    break if $stopping
    return if thread.join(1)

    WORKERS.call { |node| node.extend_leases(V1::ExtendLeasesRequest.new(lease_tokens: [job[:lease_token]])) } if second % 15 == 0
  end
  thread&.kill
  report(:release_job, V1::ReleaseJobRequest.new(**lease, reason: 'the worker stops'))
end

def work
  until $stopping
    # With the same request_id, a repeated call returns the same lease.
    poll = V1::LeaseJobsRequest.new(worker_name: 'ruby', functions: ['reverse'], wait: { seconds: 3 }, request_id: SecureRandom.uuid)
    # `to_h` copies nested messages. With protobuf 3.21, their accessors can return a wrong object after a garbage collection.
    WORKERS.call { |node| node.lease_jobs(poll) }.to_h[:assignments].to_a.each { |job| supervise(job) }
  end
end

case ARGV.shift
when 'work'
  worker = Thread.new { work }
  begin
    worker.join
  rescue SignalException
    $stopping = true
    worker.join(10)
  end
when 'submit' then ARGV.each { |text| puts submit(text) }
else abort 'usage: reverse.rb work | submit TEXT...'
end
