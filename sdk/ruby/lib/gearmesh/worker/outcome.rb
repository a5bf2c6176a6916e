module Gearmesh
  # The ways in which an attempt ends, as entries of the call for many outcomes.
  module Outcome
    DONE = { kind: "done" }.freeze
    # Returns a job that has not started to its place in the queue.
    UNSTARTED = { kind: "release", reason: "KEEP_PLACE" }.freeze
    # Bounds of a delay in milliseconds. With 0, the backoff of the job would apply.
    DELAY_MS = (1..(365 * 86_400_000))

    class << self
      # The work of the job is done, so a result that cannot be sent does not fail it.
      def result(value)
        { kind: "done", result: Values.encode(value, "result"), content_type: Values::JSON_TYPE }
      rescue ArgumentError => e
        invalid_result(e)
      end

      def invalid_result(error) = { kind: "done", result: Values.text(error.message, 1000), content_type: Values::INVALID_RESULT }

      # `after`: seconds until the next attempt, in place of the backoff.
      def failure(error, again:, after: nil)
        code = error.is_a?(PermanentError) ? error.code.to_s : error.class.name || "ERROR"
        { kind: "fail", code: Values.text(code, 100), message: Values.text(error.message.to_s, 4000), stack: stack_of(error),
          retry: again, after: after && delay(after) }.compact
      end

      def snooze(seconds) = { kind: "snooze", after: delay(seconds) }

      # Returns nil if the cluster ends the attempt by itself. A release would not count it.
      def interrupted(cause) = ({ kind: "release", reason: "interrupted: #{cause}" } unless cause == :timeout)

      private

      def delay(seconds) = "#{(seconds * 1000).ceil.clamp(DELAY_MS)}ms"

      # The first message is omitted, because the cluster stores equal stacks once.
      def stack_of(error)
        causes = Enumerator.produce(error, &:cause).lazy.take_while(&:itself).first(5)
        lines = causes.flat_map do |one|
          [one.equal?(error) ? one.class.to_s : "Caused by #{one.class}: #{Values.text(one.message.to_s, 500)}",
           *one.backtrace&.first(40)&.map { |frame| "  #{Values.text(frame, 500)}" }]
        end
        Values.text(lines.join("\n"), 16_000)
      end
    end
  end
end
