require_relative "connection"
require_relative "submission"
require_relative "values"

module Gearmesh
  # Submits jobs. Threads and forked children can share a client.
  class Client
    # Limits of one call with a list of jobs.
    LIST_JOBS = 1000
    LIST_BYTES = 500_000

    # For the other classes of this gem.
    attr_reader :connection

    # Without `url`, the client uses GEARMESH_URL and the variables for tokens and TLS.
    def initialize(url = nil)
      @connection = Connection.new(Settings.new(url))
    end

    # Returns the id of the job once it is on the disks of a majority. The input travels as JSON, or unchanged with `content_type`.
    # The options are those of the HTTP API with underscores. Durations are seconds, and `meta` is a hash.
    def submit(function, input = nil, content_type: nil, **options)
      raise ArgumentError, "with content_type, the input must be a String" if content_type && !input.is_a?(String)
      job = Submission.new(function, content_type ? input : Values.encode(input, "input"), content_type || Values::JSON_TYPE, options)
      submit_all([job])
      job.id
    end

    # For the other classes of this gem. Sends submissions with few calls, in their order within each function, and yields each
    # accepted one. After an Error, the others may not exist.
    def submit_all(submissions, &accepted)
      submissions.group_by(&:function).each_value do |jobs|
        (jobs.one? ? [jobs] : lists_of(jobs)).each { |list| submit_list(list, accepted) }
      end
    end

    private

    def lists_of(jobs)
      bytes = 0
      jobs.each_with_object([]) do |job, lists|
        size = job.json.bytesize + 1
        if lists.empty? || lists.last.size == LIST_JOBS || bytes + size > LIST_BYTES
          lists << []
          bytes = 0
        end
        bytes += size
        lists.last << job
      end
    end

    def submit_list(jobs, accepted)
      jobs.zip(send_in_time(jobs)) do |job, id|
        job.id = id
        accepted&.call(job)
      end
    rescue Error => e
      # Only a single submission can have a payload that is stored outside the log.
      raise if jobs.one? || e.reason != "PAYLOAD_TOO_LARGE"
      jobs.each { |job| submit_list([job], accepted) }
    end

    # The cluster rejects an id whose time is far from its own, as with a wrong clock or after a long transaction.
    def send_in_time(jobs)
      send_list(jobs)
    rescue Error => e
      raise if e.maybe_applied? || !e.node_time || !%w[ID_TOO_OLD ID_IN_FUTURE].include?(e.reason)
      jobs.each { |job| job.id = Submission.id_at(e.node_time) }
      send_list(jobs)
    end

    # Returns the ids of the jobs.
    def send_list(jobs)
      job = jobs.first
      path = "submit/#{URI.encode_www_form_component(job.function).gsub("+", "%20")}"
      return [Connection.parse(connection.post(path, job.options, job.payload, type: job.type), "id")["id"]] if jobs.one?
      Connection.parse(connection.post("bulk/#{path}", {}, "[#{jobs.map(&:json).join(",")}]"), "jobs")["jobs"].map { |one| one["id"] }
    end
  end
end
