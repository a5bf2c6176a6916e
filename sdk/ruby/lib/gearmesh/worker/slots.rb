module Gearmesh
  # Counts the jobs that a worker holds or has requested, so that it leases only what it can start.
  class Slots
    def initialize(size)
      @size = size
      @used = 0
      @lock = Mutex.new
      @changed = ConditionVariable.new
    end

    def closed? = @closed

    # Waits for a free slot, and takes it. Returns false after `close`.
    def take
      @lock.synchronize do
        @changed.wait(@lock) until @closed || @used < @size
        @used += 1 unless @closed
        !@closed
      end
    end

    # Frees `count` slots, takes all free ones and `ahead` more, and returns their number.
    def exchange(count, ahead)
      @lock.synchronize do
        @used -= count
        (@closed ? 0 : [@size + ahead - @used, 0].max).tap { |taken| @used += taken }
      end
    end

    # `count` is negative if more jobs have arrived than slots were taken.
    def free(count)
      @lock.synchronize do
        @used -= count
        @changed.signal if @used < @size
      end
    end

    def close
      @lock.synchronize do
        @closed = true
        @changed.broadcast
      end
    end
  end
end
