# A client and a worker with gRPC stubs. Both continue when a node is lost. docs/using/grpc.md shows how to run them.
require 'securerandom'
require 'gearmesh/v1/job_services_pb'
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

def submit(texts)
  cluster = Cluster.new(V1::JobService)
  texts.each do |text|
    spec = V1::JobSpec.new(id: ulid, function: 'reverse', payload: text.b)
    cluster.call { |node| node.submit_job(V1::SubmitJobRequest.new(job: spec)) }
    ended = cluster.call { |node| node.watch_job(V1::WatchJobRequest.new(job_id: spec.id)).to_a.last }
    abort "job #{spec.id}: #{ended.error.message}" unless ended.state == :JOB_STATE_SUCCEEDED
    puts ended.result
  end
end

def reverse(job)
  raise 'the payload needs DownloadPayload' if job.payload_blob

  job.payload.dup.force_encoding('UTF-8').reverse.b
end

def outcome(job)
  lease = { job_id: job.job_id, lease_token: job.lease_token }
  [:complete_job, V1::CompleteJobRequest.new(**lease, result: reverse(job))]
rescue StandardError => e
  [:fail_job, V1::FailJobRequest.new(**lease, retryable: true, error: { code: e.class.name, message: e.message[0, 1000] })]
end

def work
  cluster = Cluster.new(V1::WorkerService)
  loop do
    # With the same request_id, a repeated call returns the same lease. It lasts a minute; longer work needs ExtendLeases.
    poll = V1::LeaseJobsRequest.new(worker_name: 'ruby', functions: ['reverse'], wait: { seconds: 10 }, request_id: SecureRandom.uuid)
    cluster.call { |node| node.lease_jobs(poll) }.assignments.each do |job|
      method, request = outcome(job)
      cluster.call { |node| node.public_send(method, request) }
    rescue GRPC::BadStatus => e
      warn "the outcome of job #{job.job_id} was rejected: #{e.details}"
    end
  end
end

case ARGV.shift
when 'work' then work
when 'submit' then submit(ARGV)
else abort 'usage: reverse.rb work | submit TEXT...'
end
