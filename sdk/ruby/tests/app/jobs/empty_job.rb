# Prints the seconds, and the CPU seconds of its process, from its first to its last job.
class EmptyJob < ApplicationJob
  STARTS = Thread::Queue.new
  CLOCKS = [Process::CLOCK_MONOTONIC, Process::CLOCK_PROCESS_CPUTIME_ID].freeze

  def perform(total)
    STARTS << (STARTS.empty? && times)
    Journal.note(times.zip(STARTS.pop).map { |last, first| last - first }.join(" ")) if STARTS.size == total
  end

  private

  def times = CLOCKS.map { |clock| Process.clock_gettime(clock) }
end
