# Each execution takes the next of its steps. The last one is repeated.
class TaskJob < ApplicationJob
  Busy = Class.new(StandardError)
  Gone = Class.new(StandardError)
  Slow = Class.new(StandardError)

  retry_on Busy, wait: 0, attempts: 3
  retry_on Slow, wait: 1.hour
  discard_on Gone

  def perform(name, *steps)
    Journal.note("#{name} #{executions}")
    case (step = steps[executions - 1] || steps.last)
    when "busy", "gone", "slow" then raise self.class.const_get(step.capitalize), "#{name} is #{step}"
    when "bug" then raise ArgumentError, "#{name} has a bug"
    when "kill" then Process.kill("KILL", Process.pid)
    when "block" then Journal.wait
    when "rename" then retry_as("#{name} again")
    when "user" then Current.user = Current.user ? raise("the user of another job is set") : name
    end
  end

  private

  def retry_as(name)
    self.arguments = [name]
    retry_job
  end
end
