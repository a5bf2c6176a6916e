require "English"
require "active_job"
require_relative "../../gearmesh/rails/after_commit"
require_relative "../../gearmesh/rails/execution"

module ActiveJob
  module QueueAdapters
    # The adapter for `config.active_job.queue_adapter = :gearmesh`. Each queue is a function.
    class GearmeshAdapter
      # Rails decides when a job has failed, so the cluster allows as many attempts as it can.
      ATTEMPTS = 10_000
      # What the method `gearmesh_options` of a job can return.
      OWN_OPTIONS = %i[key cost run_timeout keep].freeze
      # By the sign of the priority in Rails, where a lower number runs first.
      PRIORITIES = { -1 => "high", 0 => nil, 1 => "low" }.freeze

      # Returns the submission for a serialized job. `timestamp` is its start in seconds since 1970, or nil.
      def self.submission(data, timestamp, **options)
        options = { attempts: ATTEMPTS, priority: PRIORITIES[data["priority"].to_i <=> 0], at: timestamp && Time.at(timestamp.to_f),
                    meta: { class: data["job_class"], job_id: data["job_id"] }, **options }
        Gearmesh::Submission.new(data["queue_name"], JSON.generate(data), Gearmesh::Values::JSON_TYPE, options)
      end

      def enqueue(job) = enqueue_at(job, nil)

      def enqueue_at(job, timestamp)
        execution = Gearmesh::Execution.current
        execution&.runs?(job) ? execution.retry_at(job, timestamp, $ERROR_INFO) : submit([[job, timestamp]])
      end

      def enqueue_all(jobs)
        submit(jobs.map { |job| [job, job.scheduled_at] })
        jobs.size
      end

      # The adapter waits for the commit by itself, in each version of Rails.
      def enqueue_after_transaction_commit? = false

      def stopping?(*) = false

      private

      # The jobs are serialized at once, so that an invalid argument raises inside the transaction.
      def submit(timed_jobs)
        client = Gearmesh.client
        client.connection.settings.require_namespace
        jobs = timed_jobs.to_h { |job, timestamp| [self.class.submission(job.serialize, timestamp, **own_options(job)), job] }
        jobs.each { |submission, job| mark(job, submission.id) }
        Gearmesh::AfterCommit.run do
          jobs.each_value { |job| mark(job, nil) }
          client.submit_all(jobs.keys) { |submission| mark(jobs[submission], submission.id) }
        end
      end

      def mark(job, id)
        job.provider_job_id = id
        job.successfully_enqueued = !id.nil? if job.respond_to?(:successfully_enqueued=)
      end

      def own_options(job)
        options = job.respond_to?(:gearmesh_options, true) ? job.send(:gearmesh_options).to_h.transform_keys(&:to_sym) : {}
        unknown = options.keys - OWN_OPTIONS
        return options if unknown.empty?
        raise ArgumentError, "#{job.class}#gearmesh_options cannot set #{unknown.join(", ")}; it can set #{OWN_OPTIONS.join(", ")}"
      end
    end
  end
end
