module Gearmesh
  # What a handler knows about its job. `attempt` counts from 1, and `key` is empty unless the job has one.
  Job = Struct.new(:id, :function, :attempt, :key, :metadata)

  # A job that this worker holds. It waits for a thread, runs, and ends.
  class Lease
    # The fields of a job in the response to many outcomes, and the headers of a single lease that have the same facts.
    TEXTS = { "id" => "Job", "function" => "Function", "key" => "Key" }.freeze
    NUMBERS = { "lease_token" => "Lease", "attempt" => "Attempt", "snoozes" => "Snoozes", "remaining_ms" => "Remaining-Ms",
                "run_timeout_ms" => "Run-Timeout-Ms" }.freeze

    # Monotonic times: arrival of the job, end of its run timeout if it has one, and start of its handler.
    attr_reader :received_at, :timeout_at, :started_at
    # Monotonic times: end of the lease, and its last renewal. The latter is nil while a renewal is in progress.
    attr_accessor :ends_at, :renewed_at
    # Why the job was interrupted: :stop, :cancel, :timeout, :lost or nil.
    attr_reader :interruption

    def self.of_response(response, connection)
      raise Error.new("UNAVAILABLE", "the response is not from the HTTP port of a node") unless response["Gearmesh-Lease"]
      facts = TEXTS.transform_values { |name| URI.decode_www_form_component(response["Gearmesh-#{name}"].to_s.gsub("+", "%2B")) }
      facts.merge!(NUMBERS.transform_values { |name| response["Gearmesh-#{name}"]&.to_i })
      facts["metadata"] = URI.decode_www_form(response["Gearmesh-Meta"].to_s).to_h unless response["Gearmesh-Meta-Omitted"]
      new(facts.merge("payload" => response.body.to_s, "content_type" => response["Content-Type"],
                      "has_checkpoint" => response.key?("Gearmesh-Checkpoint"),
                      "cancel_requested" => response.key?("Gearmesh-Cancel")), connection)
    end

    def initialize(facts, connection)
      @facts = facts
      @connection = connection
      @received_at = @renewed_at = Gearmesh.now
      @ends_at = @received_at + (facts["remaining_ms"].to_i / 1000.0)
      @timeout_at = facts["run_timeout_ms"]&.then { |ms| @received_at + (ms / 1000.0) }
      @lock = Mutex.new
      @state = :waiting
      @interruption = :cancel if facts["cancel_requested"]
    end

    def id = @facts["id"]
    def token = @facts["lease_token"]
    def function = @facts["function"]
    def attempt = @facts["attempt"]
    def snoozes = @facts["snoozes"].to_i
    def content_type = @facts["content_type"]
    def to_s = "job #{id} of #{function}"

    def job
      metadata = @facts["metadata"] || patiently { Connection.parse(@connection.get("jobs/#{id}"), "metadata")["metadata"] }
      Job.new(id, function, attempt, @facts["key"], metadata)
    end

    def payload
      @facts["payload"] || @facts["payload_base64"]&.unpack1("m0") || patiently { @connection.get("jobs/#{id}/payload").body }
    end

    # Returns what an earlier attempt has saved, or nil.
    def checkpoint = (patiently { @connection.get("jobs/#{id}/checkpoint", { lease: token }).body } if @facts["has_checkpoint"])

    # Sends a call about this lease, and repeats it until the lease ends.
    def post(action, query, body, type: Values::JSON_TYPE)
      patiently { @connection.post("jobs/#{id}/#{action}", { lease: token, **query }, body, type:) }
    end

    # Gives the job to the current thread. Returns false if it has been withdrawn.
    def start
      @lock.synchronize do
        next false unless @state == :waiting
        @thread = Thread.current
        @started_at = Gearmesh.now
        @state = :running
      end
    end

    # Ends a job that waits for a thread. Returns false if it has started or ended.
    def withdraw = @lock.synchronize { @state == :waiting && (@state = :ended) }

    # After this call, `interrupt` no longer raises in the thread.
    def finish = @lock.synchronize { @state = :ended }

    # Raises Interrupted in the thread of the job, at most once.
    def interrupt(cause, message)
      @lock.synchronize do
        next if @interruption || @state == :ended
        @interruption = cause
        Gearmesh.log("#{self} is interrupted: #{message}")
        @thread&.raise(Interrupted, message)
      end
    end

    private

    def patiently
      yield
    rescue Error => e
      e.temporary? && Gearmesh.now < ends_at ? retry : raise
    end
  end
end
