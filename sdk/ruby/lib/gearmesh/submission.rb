require "securerandom"

module Gearmesh
  # A job that is to be submitted. It gets its id here, so a call that is repeated at another node creates no second job.
  class Submission
    DURATIONS = %w[delay run-timeout keep backoff backoff-max debounce debounce-max throttle unique-window unique-max-delay].freeze

    attr_reader :function, :payload, :type
    # The id that is sent. After the submission, the id of the job, which differs if a unique key has joined another job.
    attr_accessor :id

    # Returns a new ULID with this time.
    def self.id_at(time)
      (((time.to_f * 1000).to_i << 80) | SecureRandom.random_number(1 << 80)).to_s(32).rjust(26, "0").tr("a-v", "A-HJKMNP-TV-Z")
    end

    def initialize(function, payload, type, options)
      @function = function.to_s
      @payload = payload
      @type = type
      @options = options.compact.flat_map { |name, value| pairs_of(name.to_s.tr("_", "-"), value) }.to_h
      @id = @options["id"] || Submission.id_at(Time.now)
    end

    # The options of the HTTP API. An id of the caller is never replaced.
    def options = { "id" => id }.merge(@options)

    # The entry in a list of jobs.
    def json = JSON.generate(options.merge("content_type" => type, "payload_base64" => [payload].pack("m0")))

    private

    def pairs_of(name, value)
      return value.map { |key, entry| ["meta.#{key}", entry.to_s] } if name == "meta"
      return [[name, "#{(value.to_f * 1000).round}ms"]] if DURATIONS.include?(name) && value.is_a?(Numeric)
      return [[name, value.getutc.ceil(3).iso8601(3)]] if value.is_a?(Time)
      [[name, value.is_a?(Array) ? value.map(&:to_s) : value.to_s]]
    end
  end
end
