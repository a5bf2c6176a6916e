require "digest"

module Gearmesh
  # Moves the jobs of Sidekiq's queues, schedule and retries to the cluster, with the connection to Redis that the application has.
  # A job leaves Redis only after the cluster has stored it. Its unique key makes a repetition join the first submission.
  class SidekiqImport
    PAGE = 500
    # Seconds within which an import that was interrupted can be repeated without a second run of a job.
    WINDOW = 7 * 86_400
    WRAPPERS = %w[ActiveJob::QueueAdapters::SidekiqAdapter::JobWrapper Sidekiq::ActiveJob::Wrapper].freeze
    SETS = %w[schedule retry].freeze

    def initialize(client)
      @client = client
      @moved = Hash.new(0)
      @left = Hash.new(0)
    end

    # Prints what was moved and what stays. Returns true if no waiting job is left in Redis.
    def run
      require_stopped_sidekiq
      queues.each { |key| move(key) { |skipped| redis { |db| db.lrange(key, -skipped - PAGE, -skipped - 1) }.reverse.product([nil]) } }
      SETS.each { |key| move(key) { |skipped| scored(key, skipped) } }
      report
    end

    private

    def redis(&) = ::Sidekiq.redis(&)
    def queues = ::Sidekiq::Queue.all.map { |queue| "queue:#{queue.name}" }

    def require_stopped_sidekiq
      require "sidekiq"
      require "sidekiq/api"
      return if ::Sidekiq::ProcessSet.new.none?
      raise ConfigurationError, "Gearmesh: stop all processes of Sidekiq first, or jobs could run twice. A killed one counts for 60 s"
    rescue LoadError
      raise ConfigurationError, "Gearmesh: the import needs the gem sidekiq: keep it in the Gemfile until Redis is empty"
    end

    # Returns entries of a sorted set with their times, without those that another client has removed meanwhile.
    def scored(key, skipped)
      redis do |db|
        entries = db.zrange(key, skipped, skipped + PAGE - 1)
        entries.zip(db.pipelined { |calls| entries.each { |entry| calls.zscore(key, entry) } }).select(&:last)
      end
    end

    # The block returns the oldest entries with their times, after a number of entries that stay in Redis.
    def move(key)
      skipped = 0
      until (page = yield(skipped)).empty?
        entries = page.to_h { |entry, time| [submission_of(entry, time), entry] }.except(nil)
        stored = submit(entries.keys)
        moved = entries.values_at(*stored)
        redis { |db| db.pipelined { |calls| moved.each { SETS.include?(key) ? calls.zrem(key, _1) : calls.lrem(key, -1, _1) } } }
        stored.each { |submission| @moved[submission.function] += 1 }
        skipped += page.size - stored.size
      end
    end

    # Returns the submissions that the cluster has stored. One that it rejects does not hold back the others.
    def submit(submissions)
      stored = []
      @client.submit_all(submissions) { |submission| stored << submission }
      stored
    rescue Error => e
      raise unless %w[INVALID_FIELD PAYLOAD_TOO_LARGE].include?(e.reason)
      return stored + (submissions - stored).flat_map { |submission| submit([submission]) } unless submissions.one?
      leave("the cluster rejects them: #{e.message}") || []
    end

    # Returns nil for an entry that must stay.
    def submission_of(entry, time)
      item = JSON.parse(entry)
      return leave("they are no jobs of Sidekiq") unless item.is_a?(Hash) && item["class"].is_a?(String) && item["args"].is_a?(Array)
      data = (WRAPPERS.include?(item["class"]) ? item["args"].first : converted(item)) or return
      key = "sidekiq-#{Digest::SHA256.hexdigest(JSON.generate(item["jid"] ? item.values_at("jid", "class", "args") : item))[0, 32]}"
      data = data.merge("queue_name" => item["queue"] || data["queue_name"])
      ::ActiveJob::QueueAdapters::GearmeshAdapter.submission(data, time, unique: key, throttle: WINDOW)
    rescue JSON::JSONError, ::ActiveJob::SerializationError => e
      leave("they cannot be read: #{e.class}")
    end

    # The job of a plain Sidekiq class can move after that class has become an Active Job.
    def converted(item)
      job_class = item["class"].safe_constantize
      return job_class.new(*item["args"]).serialize if job_class.is_a?(Class) && job_class < ::ActiveJob::Base
      leave("#{item["class"]} is no Active Job; make it one, or let Sidekiq run them")
    end

    def leave(reason)
      @left[reason] += 1
      nil
    end

    def report
      @moved.each { |queue, count| puts "#{count} jobs moved to #{queue}" }
      @left.each { |reason, count| puts "#{count} jobs stay, because #{reason}" }
      waiting = ::Sidekiq::Queue.all.sum(&:size) + ::Sidekiq::ScheduledSet.new.size + ::Sidekiq::RetrySet.new.size
      puts "#{waiting} waiting jobs and #{::Sidekiq::DeadSet.new.size} dead jobs are left in Redis"
      waiting.zero?
    end
  end
end
