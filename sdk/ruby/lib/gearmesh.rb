require_relative "gearmesh/client"
require_relative "gearmesh/worker"

# Submits and runs jobs over the HTTP API of a Gearmesh cluster.
module Gearmesh
  @handlers = {}
  @lock = Mutex.new

  class << self
    # Replaces the client that the environment describes.
    attr_writer :client
    # The blocks of `handle`, by function.
    attr_reader :handlers

    # Returns the client of this process, which threads and forked children can share.
    def client = @client || @lock.synchronize { @client ||= Client.new }

    # Submits a plain job with the client of this process. See Client#submit.
    def submit(function, input = nil, **options) = client.submit(function, input, **options)

    # Lets `gearmesh-work` run the plain jobs of a function. The block gets the input and the Job, and returns the result.
    def handle(function, &block)
      raise ArgumentError, "Gearmesh.handle needs a block" unless block
      @handlers[function.to_s] = block
    end

    # Monotonic time in seconds.
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    # Writes a line to standard error, also if warnings are turned off. Returns nil.
    def log(text)
      $stderr.print("gearmesh: #{text}\n")
    rescue IOError, SystemCallError
      nil # A closed log must not end a thread of the worker.
    end
  end
end

require_relative "active_job/queue_adapters/gearmesh_adapter" if defined?(ActiveJob)
