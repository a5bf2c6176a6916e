require_relative "worker/attempt"
require_relative "worker/exchange"
require_relative "worker/keeper"
require_relative "worker/lease"
require_relative "worker/outcome"
require_relative "worker/slots"

module Gearmesh
  # Runs jobs in threads. `gearmesh-work` starts it.
  class Worker
    # Seconds of a stop after its timeout: for the `ensure` clauses of interrupted jobs, and for the last outcomes.
    CLEAN_UP = 2
    LAST_CALLS = 10
    # Shortens the time slices of the jobs from 100 ms to 25 ms, so that computations delay renewals and outcomes less.
    JOB_PRIORITY = -2

    # `handlers` has a callable for each function, which gets a Lease and returns an Outcome. With `ordered`, the jobs of an earlier
    # function come first. `stop_timeout`: seconds for which a stop waits for the running jobs. The default name has the host.
    def initialize(client, handlers, name:, threads:, stop_timeout:, ordered:)
      @handlers = handlers
      @threads = threads
      @stop_timeout = stop_timeout
      @slots = Slots.new(threads)
      @ready = Thread::Queue.new
      @events = Thread::Queue.new
      @keeper = Keeper.new(client.connection) { |lease| settle(lease, Outcome::UNSTARTED) }
      host = Socket.gethostname unless name == "#{Socket.gethostname}-#{Process.pid}"
      request = { function: handlers.keys, ordered:, worker: name, host:, for: "#{client.connection.settings.seconds("lease")}s" }
      @exchange = Exchange.new(client.connection, @slots, request) { |lease| receive(lease) }
    end

    # Ends `run`. A second call interrupts the running jobs at once. A signal handler can call this method and the next.
    def stop = @events << :stop

    # Takes no further jobs.
    def quiet = @events << :quiet

    # Returns after a stop. Raises the error that has made the work impossible, such as a rejected token.
    def run
      @threads.times { start_thread }
      keeper = background { @keeper.run }
      poller = background { @exchange.poll }
      reporter = background { @exchange.report }
      @slots.close while @events.pop == :quiet
      end_jobs
      send_last(poller, reporter)
      raise @failure if @failure
    ensure
      @ready.close
      [keeper, poller, reporter].compact.each(&:kill)
    end

    private

    def background
      Thread.new do
        yield
      rescue StandardError => e
        stop unless @failure
        @failure ||= e
      end
    end

    def receive(lease)
      return @exchange.add(lease, Outcome::UNSTARTED) if @slots.closed?
      @keeper.add(lease)
      @ready << lease
    end

    def settle(lease, outcome)
      Gearmesh.log("#{lease} has failed in attempt #{lease.attempt}: #{outcome[:code]}: #{outcome[:message]}") if outcome&.key?(:code)
      @keeper.settle(lease) { @exchange.add(lease, outcome) }
    end

    def start_thread
      Thread.new do
        Thread.current.priority = JOB_PRIORITY
        Thread.handle_interrupt(Interrupted => :never) do
          while (lease = @ready.pop)
            work(lease) if lease.start
          end
        end
      end
    end

    def work(lease)
      outcome = Attempt.run(lease, @handlers.fetch(lease.function))
      has_returned = true
    ensure
      # A job can end its thread, as with Thread.exit. At the end of the process, all threads end in this way.
      unless has_returned || @ready.closed?
        lease.finish
        outcome = Outcome.failure(ThreadError.new("the job has ended its thread"), again: true)
        start_thread
      end
      settle(lease, outcome)
    end

    def end_jobs
      @slots.close
      @keeper.leases.each { |lease| settle(lease, Outcome::UNSTARTED) if lease.withdraw }
      Gearmesh.log("stopping; waiting up to #{@stop_timeout} s for #{@keeper.leases.size} jobs")
      wait(@stop_timeout) { @keeper.leases.empty? || (!@events.empty? && @events.pop == :stop) }
      @keeper.leases.each { |lease| lease.interrupt(:stop, "the worker stops") }
      wait(CLEAN_UP) { @keeper.leases.empty? }
      @keeper.leases.each { |lease| settle(lease, Outcome.interrupted(lease.interruption || :stop)) }
    end

    # The request in progress can still bring a job, which must be returned.
    def send_last(poller, reporter)
      deadline = Gearmesh.now + LAST_CALLS
      poller.join(LAST_CALLS / 2)
      @exchange.close
      return if reporter.join([deadline - Gearmesh.now, 0].max) || @failure
      raise Error.new("UNAVAILABLE", "the last outcomes could not be sent; their jobs run again when their leases end")
    end

    def wait(seconds)
      deadline = Gearmesh.now + seconds
      sleep(0.02) until yield || Gearmesh.now >= deadline
    end
  end
end
