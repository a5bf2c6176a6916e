require "optparse"
require "socket"
require_relative "errors"

module Gearmesh
  # The executables of the gem. Each method returns the exit code: 0 for success, 1 for a failure, and 2 for a wrong use.
  module Commands
    RAILS = "config/environment.rb"

    class << self
      def work(arguments)
        reporting do
          options = work_options(arguments)
          threads = options[:threads]
          # The database.yml of a new application takes the size of its pool from this variable.
          ENV["RAILS_MAX_THREADS"] = [threads, ENV["RAILS_MAX_THREADS"].to_i].max.to_s
          load_application(options.delete(:require))
          Application.check_pools(threads) if rails?
          queues = options.delete(:queue)
          run_worker(handlers_for(queues), ordered: queues.size > 1, **options)
        end
      end

      def import_sidekiq(arguments)
        reporting do
          purpose = "Moves the waiting, scheduled and retrying jobs of Sidekiq to Gearmesh. It is safe to repeat."
          load_application(parse(arguments, "gearmesh-import-sidekiq") { |parser| parser.separator(purpose) }[:require])
          raise ConfigurationError, "Gearmesh: the import needs a Rails application with Active Job" unless rails?
          require_relative "sidekiq_import"
          SidekiqImport.new(Gearmesh.client).run ? 0 : 1
        end
      end

      private

      def reporting
        $stdout.sync = true
        yield
      rescue OptionParser::ParseError, ConfigurationError, Error => e
        warn("gearmesh: #{e.message.delete_prefix("Gearmesh: ")}")
        e.is_a?(Error) ? 1 : 2
      end

      def parse(arguments, name)
        parser = OptionParser.new("Usage: #{name} [OPTIONS]")
        yield parser
        parser.on("-r", "--require FILE", "file that loads the application (default: #{RAILS})")
        parser.on("-e", "--environment NAME", "environment of Rails (default: RAILS_ENV)") { |value| ENV["RAILS_ENV"] = value }
        rest = parser.parse(arguments, into: options = {})
        rest.empty? ? options : raise(OptionParser::NeedlessArgument, rest.first)
      end

      def work_options(arguments)
        queues = []
        options = parse(arguments, "gearmesh-work") do |parser|
          parser.on("-t", "--threads N", /\A[1-9]\d{0,2}\z/, "jobs that run at once (default: RAILS_MAX_THREADS, or 5)")
          parser.on("-q", "--queue NAMES", Array, "queues and functions, the most important first (default: all)") { queues |= _1.compact }
          parser.on("--stop-timeout SECONDS", /\A\d+\z/, "time for running jobs after SIGTERM (default: 25)")
          parser.on("--name NAME", "name of this worker in the cluster (default: HOST-PID)")
        end
        raise OptionParser::InvalidArgument, "--queue #{queues.join(",")}: queues have no weights" if queues.any?(/\A\d+\z/)
        { name: "#{Socket.gethostname[0, 80]}-#{Process.pid}", **options.slice(:name, :require), queue: queues,
          threads: [options.fetch(:threads) { ENV.fetch("RAILS_MAX_THREADS", 5) }.to_i, 1].max,
          stop_timeout: options.fetch(:"stop-timeout", 25).to_i }
      end

      def load_application(file)
        path = File.expand_path(file || RAILS)
        raise ConfigurationError, "Gearmesh: #{path} does not exist: start in a Rails application, or pass --require" unless
          File.file?(path)
        require path
        # Only now, because the gem defines its adapter only if Active Job is loaded before it.
        require_relative "../gearmesh"
        return unless rails?
        require_relative "rails/application"
        Gearmesh.client.connection.settings.require_namespace
      end

      def rails? = defined?(::ActiveJob) && defined?(::Rails.application) && ::Rails.application

      def handlers_for(queues)
        wrapper = rails? ? Application.method(:wrap) : ->(&block) { block.call }
        queues = (rails? ? Application.queues : []) | Gearmesh.handlers.keys if queues.empty?
        raise ConfigurationError, "Gearmesh: the application has no jobs: call Gearmesh.handle" if queues.empty?
        queues.to_h do |name|
          next [name, Attempt.plain(Gearmesh.handlers[name], wrapper)] if Gearmesh.handlers.key?(name)
          raise ConfigurationError, "Gearmesh: the application has no handler for #{name}: call Gearmesh.handle" unless rails?
          [name, ->(lease) { Execution.new(lease).run }]
        end
      end

      def run_worker(handlers, **options)
        worker = Worker.new(Gearmesh.client, handlers, **options)
        %w[TERM INT].each { |signal| trap(signal) { worker.stop } }
        # Scripts for deployments with Sidekiq send this signal, which would suspend the process.
        trap("TSTP") { worker.quiet } if Signal.list.key?("TSTP")
        Gearmesh.log("worker #{options[:name]} runs #{handlers.keys.join(", ")} of the namespace " \
                     "#{Gearmesh.client.connection.settings["namespace"] || "default"} in #{options[:threads]} threads")
        worker.run
        0
      end
    end
  end
end
