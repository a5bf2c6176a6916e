module Gearmesh
  # One attempt of an Active Job. The cluster has the only count of attempts, and Rails decides whether another one follows.
  #
  # An attempt that ends with a retry saves its number in the checkpoint of the job. Each later attempt was therefore lost: it has
  # ended with its process, its lease or its run timeout. The checkpoint also has the fields that the job has changed.
  class Execution
    # The job fails after this many lost attempts in a row.
    LOSSES_MAX = 5
    # From this many on, a process runs only one such job at a time. A job that ends its process then fails without its neighbours.
    LOSSES_SUSPECT = 2
    SUSPECT = Mutex.new
    # Snoozes for which a job waits for a worker that knows its class, as during a deployment. They span about 15 minutes.
    UNKNOWN_CLASS_SNOOZES = 20
    # Fields that differ in each attempt, or that a retry cannot change.
    FIXED = %w[executions exception_executions provider_job_id enqueued_at scheduled_at queue_name priority locale].freeze

    # Returns the attempt that this thread runs, or nil.
    def self.current = Thread.current.thread_variable_get(:gearmesh_execution)

    def initialize(lease)
      @lease = lease
    end

    # Returns the Outcome.
    def run
      @data = parse(@lease.payload)
      saved = JSON.parse(@lease.checkpoint || "{}")
      @changes = saved.fetch("changes", {})
      # After a retry by hand, the attempts begin again at 1.
      losses = @lease.attempt - 1 - (saved["attempt"].to_i > @lease.attempt ? 0 : saved["attempt"].to_i)
      raise PermanentError.new("#{losses} attempts in a row have ended with their worker or timeout", code: "TOO_MANY_CRASHES") if
        losses >= LOSSES_MAX
      losses < LOSSES_SUSPECT ? perform : alone { perform }
    end

    # True if enqueuing this job is a retry of the running one.
    def runs?(job) = job.job_id == @data["job_id"] && job.provider_job_id == @lease.id

    # Ends this attempt with a retry at `timestamp`. `error` is the exception that is being handled, if any.
    def retry_at(job, timestamp, error)
      Gearmesh.log("#{@lease} stays in its queue for its retry, and does not move to #{job.queue_name}") if
        job.queue_name != @data["queue_name"]
      @changes = JSON.parse(JSON.generate(job.serialize)).except(*FIXED).reject { |name, value| @data[name] == value }
      @retry = { error: error || PermanentError.new("the job has called retry_job", code: "RETRY_JOB"), at: timestamp.to_f }
    end

    private

    def parse(payload)
      data = JSON.parse(payload)
      data.is_a?(Hash) && data["job_class"].is_a?(String) ? data : raise(JSON::ParserError)
    rescue JSON::ParserError
      raise PermanentError.new("the payload is no Active Job; a plain job needs Gearmesh.handle", code: "INVALID_INPUT"), cause: nil
    end

    def alone
      return Outcome.snooze(1 + rand(4.0)) unless SUSPECT.try_lock
      # The snoozes of the jobs that have arrived with this one must reach the cluster before it can end the process.
      sleep(1)
      yield
    ensure
      SUSPECT.unlock if SUSPECT.owned?
    end

    def perform
      Thread.current.thread_variable_set(:gearmesh_execution, self)
      outcome = Application.wrap { known_class? ? execute : unknown_class }
      @retry ? retried : outcome
    rescue Interrupted
      raise
    rescue Exception => e # rubocop:disable Lint/RescueException
      @retry ? retried : Outcome.failure(e, again: false)
    ensure
      Thread.current.thread_variable_set(:gearmesh_execution, nil)
    end

    def known_class? = @data["job_class"].safe_constantize.then { |found| found.is_a?(Class) && found <= ::ActiveJob::Base }

    # Without `exception_executions`, each `retry_on` compares its attempts with `executions`.
    def execute
      counts = { "executions" => @lease.attempt - 1, "exception_executions" => nil, "provider_job_id" => @lease.id }
      ::ActiveJob::Base.execute(@data.merge(@changes, counts))
      Outcome::DONE
    end

    def unknown_class
      problem = "this worker has no Active Job named #{@data["job_class"]}"
      raise PermanentError.new(problem, code: "UNKNOWN_CLASS") if @lease.snoozes >= UNKNOWN_CLASS_SNOOZES
      Gearmesh.log("#{@lease} is postponed: #{problem}")
      Outcome.snooze([2**@lease.snoozes, 60].min)
    end

    def retried
      @lease.post("checkpoint", { number: @lease.token }, JSON.generate({ attempt: @lease.attempt, changes: @changes }))
      Outcome.failure(@retry[:error], again: true, after: @retry[:at] - Time.now.to_f)
    rescue Error => e
      Outcome.failure(Error.new(e.reason, "the retry could not save the job: #{e.message}"), again: e.temporary?)
    end
  end
end
