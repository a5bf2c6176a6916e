module Gearmesh
  # Holds the leases of a worker: renews them, and interrupts the jobs that are cancelled, lost or beyond their run timeout.
  class Keeper
    # Seconds between two checks. A job that has found no free thread within five of them returns to its queue.
    TICK = 0.1
    # Longest pause between two renewals in seconds. A worker learns of a cancellation only from a renewal.
    RENEWAL_MAX = 5

    # The block gets each lease that was withdrawn before its start.
    def initialize(connection, &on_withdrawn)
      @connection = connection
      @duration = connection.settings.seconds("lease")
      @on_withdrawn = on_withdrawn
      @leases = {}
      @lock = Mutex.new
    end

    def add(lease) = @lock.synchronize { @leases[lease] = true }
    def leases = @lock.synchronize { @leases.keys }

    # Runs the block and forgets the lease, unless it is already forgotten. Each lease thus gets one outcome.
    def settle(lease) = @lock.synchronize { yield if @leases.delete(lease) }

    def run
      loop do
        sleep(TICK)
        leases.each { |lease| check(lease, Gearmesh.now) }
      end
    end

    private

    def check(lease, now)
      return @on_withdrawn.call(lease) if now - lease.received_at > 5 * TICK && lease.withdraw
      return lease.interrupt(:timeout, "its run timeout has passed") if lease.timeout_at && now >= lease.timeout_at
      if lease.renewed_at.nil?
        # Only a renewal that stays unanswered shows a loss. After a pause of this process, the lease may still exist.
        lease.interrupt(:lost, "its lease could not be renewed") if now > lease.ends_at
      elsif now - lease.renewed_at > [@duration / 3.0, RENEWAL_MAX].min
        lease.renewed_at = nil
        lease.ends_at = [lease.ends_at, now + 1].max
        # Beside computing jobs, each step of a call waits for the lock of the interpreter. The renewals must not add up these waits.
        Thread.new { renew(lease) }
      end
    end

    def renew(lease)
      response = lease.post("extend", { for: "#{@duration}s" }, "")
      lease.ends_at = Gearmesh.now + (response["Gearmesh-Remaining-Ms"]&.to_i&.fdiv(1000) || @duration)
      lease.interrupt(:cancel, "it was cancelled") if response["Gearmesh-Cancel"]
    rescue StandardError => e
      is_lost = (e.is_a?(Error) && e.reason == "LEASE_LOST") || Gearmesh.now > lease.ends_at
      is_lost ? lease.interrupt(:lost, e.message) : Gearmesh.log("the lease of #{lease} is not renewed: #{e.message}")
    ensure
      lease.renewed_at = Gearmesh.now
    end
  end
end
