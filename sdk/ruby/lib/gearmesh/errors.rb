module Gearmesh
  # A call has failed. `reason` is one of the reasons of the cluster, or UNAVAILABLE if no node has answered.
  class Error < StandardError
    TEMPORARY = %w[UNAVAILABLE NO_LEADER SHUTTING_DOWN OUTCOME_UNKNOWN CANCELLED].freeze

    # `node_time` is the clock of the node that has answered.
    attr_reader :reason, :node_time

    def initialize(reason, message, maybe_applied: false, temporary: false, node_time: nil)
      super("#{reason}: #{message}")
      @reason = reason
      @maybe_applied = maybe_applied
      @temporary = temporary || TEMPORARY.include?(reason)
      @node_time = node_time
    end

    # True if the call may have had its effect nevertheless.
    def maybe_applied? = @maybe_applied

    # True if the same call may succeed later.
    def temporary? = @temporary
  end

  # A setting is missing or invalid.
  class ConfigurationError < StandardError; end

  # Fails a plain job without a retry.
  class PermanentError < StandardError
    attr_reader :code

    def initialize(message = nil, code: "PERMANENT_ERROR")
      super(message)
      @code = code
    end
  end

  # Raised in the thread of a job that must end. It is no StandardError, so a bare `rescue` lets it pass.
  class Interrupted < Exception; end # rubocop:disable Lint/InheritException
end
