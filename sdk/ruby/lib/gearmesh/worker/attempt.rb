module Gearmesh
  # Runs the handler of one job, in a thread that defers Interrupted outside this class.
  module Attempt
    # A longer result is sent in a call of its own, which can store it outside the log.
    RESULT_BYTES_MAX = 1024

    class << self
      # Returns the outcome that remains to be sent, or nil.
      def run(lease, handler)
        outcome = interruptible(lease, handler)
        outcome && outcome[:result].to_s.bytesize > RESULT_BYTES_MAX ? send_result(lease, outcome) : outcome
      end

      # Returns a handler for plain jobs. `wrapper` yields, and returns the value of its block.
      def plain(block, wrapper)
        lambda do |lease|
          arguments = [input_of(lease), lease.job]
          wrapper.call { Outcome.result(block.call(*(block.lambda? && block.arity == 1 ? arguments.first(1) : arguments))) }
        end
      end

      private

      def input_of(lease)
        Values.decode(lease.payload, lease.content_type)
      rescue JSON::ParserError
        raise PermanentError.new("the payload is not JSON, although its type is #{lease.content_type}", code: "INVALID_INPUT"), cause: nil
      end

      # An interruption that has reached the handler decides the outcome, even if the handler has rescued it.
      def interruptible(lease, handler)
        outcome = guarded { handler.call(lease) } unless lease.interruption
        lease.finish
        if Thread.pending_interrupt?
          guarded { Thread.pass }
          return outcome if outcome
        end
        lease.interruption ? Outcome.interrupted(lease.interruption) : outcome
      end

      def guarded(&)
        Thread.handle_interrupt(Interrupted => :immediate, &)
      rescue Interrupted
        nil
      rescue Exception => e # rubocop:disable Lint/RescueException
        Outcome.failure(e, again: !e.is_a?(PermanentError))
      end

      def send_result(lease, outcome)
        lease.post("done", {}, outcome[:result], type: outcome[:content_type])
        nil
      rescue Error => e
        e.reason == "PAYLOAD_TOO_LARGE" ? Outcome.invalid_result(e) : Gearmesh.log("the result of #{lease} is not stored: #{e.message}")
      end
    end
  end
end
