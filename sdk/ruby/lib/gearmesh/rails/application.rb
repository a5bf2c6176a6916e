require_relative "../../active_job/queue_adapters/gearmesh_adapter"

module Gearmesh
  # What a worker needs to know about the loaded Rails application.
  module Application
    class << self
      # Runs the block inside the executor, after a reload of changed code. Returns its value, which some versions of Rails drop.
      def wrap = [].tap { |values| ::Rails.application.reloader.wrap { values << yield } }.first

      # Returns the queues that the classes of jobs and mailers name. A queue that depends on arguments is not among them.
      def queues
        ::Rails.application.eager_load!
        mailers = defined?(::ActionMailer) ? [::ActionMailer::Base, *::ActionMailer::Base.descendants] : []
        names = mailers.map { |mailer| ::ActiveJob::Base.queue_name_from_part(mailer.deliver_later_queue_name) }
        (names + [::ActiveJob::Base, *::ActiveJob::Base.descendants].filter_map { |job| queue_of(job) }).uniq.sort
      end

      # A thread without a connection to the database would fail its job after a wait.
      def check_pools(threads)
        ::ActiveRecord::Base.name if defined?(::ActiveRecord::Base)
        small = AfterCommit.pools.find { |pool| pool.size && pool.size < threads } or return
        raise ConfigurationError, "Gearmesh: the pool of the database #{small.db_config.name} has #{small.size} connections for " \
                                  "#{threads} threads: raise `pool` in config/database.yml, or lower --threads"
      end

      private

      def queue_of(job_class)
        job_class.queue_name.is_a?(Proc) ? job_class.new.queue_name : job_class.queue_name.to_s
      rescue StandardError
        nil
      end
    end
  end
end
