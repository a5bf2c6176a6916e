module Gearmesh
  # Gets jobs from the cluster, and sends their outcomes. One thread runs `poll`, and another one `report`.
  class Exchange
    # Seconds for which a node waits for a job. A longer wait would hide that the node is frozen, and delay a stop.
    WAIT = 2
    # Limits of one call for many outcomes. The last outcome can exceed BYTES_MAX, but not the 4 MiB of a node.
    OUTCOMES_MAX = 1000
    BYTES_MAX = 3_000_000
    # Short jobs are leased ahead, so that the threads do not wait for each commit: at most these seconds of work, and this many jobs.
    AHEAD_SECONDS = 0.05
    AHEAD_MAX = 200

    Report = Struct.new(:lease, :json, :seconds)

    # `request` has the options of each request for jobs. The block gets each new Lease.
    def initialize(connection, slots, request, &on_lease)
      @connection = connection
      @slots = slots
      @request = request
      @on_lease = on_lease
      @reports = Thread::Queue.new
      # A repeated request with the same id gets the same jobs, so an id is kept until it has brought some.
      @poll_id = SecureRandom.hex
      @next_id = SecureRandom.hex
    end

    # Queues the outcome of a job, and frees its slot. With nil, nothing is sent.
    def add(lease, outcome)
      json = outcome && JSON.generate({ id: lease.id, lease: lease.token, **outcome })
      @reports << Report.new(lease, json, lease.started_at ? Gearmesh.now - lease.started_at : Float::INFINITY)
    end

    # Lets `report` return after the outcomes that are queued.
    def close = @reports << nil

    # Waits for single jobs while a slot is free. Returns when the slots are closed.
    def poll
      while @slots.take
        lease = insist(-> { @slots.closed? }) { lease_one(@poll_id, WAIT) }
        next @slots.free(1) unless lease
        @poll_id = SecureRandom.hex
        @on_lease.call(lease)
      end
    end

    # Sends all outcomes that have gathered in one call, which also leases the next jobs.
    def report
      until @closed && @reports.empty?
        reports = gather
        sent = reports.select(&:json)
        next @slots.free(reports.size) if sent.empty?
        limit = @slots.exchange(reports.size, ahead(reports))
        leases = send_outcomes(sent, limit)
        @slots.free(limit - leases.size)
        leases.each(&@on_lease)
      end
    end

    private

    # The median ignores the few jobs that have waited for the lock of the interpreter.
    def ahead(reports) = [AHEAD_SECONDS / reports.map(&:seconds).sort[reports.size / 2], 4 * reports.size, AHEAD_MAX].min.floor

    def gather
      reports = []
      bytes = 0
      loop do
        report = @reports.pop
        report ? reports << report : @closed = true
        bytes += report&.json.to_s.bytesize
        return reports if @reports.empty? || reports.size == OUTCOMES_MAX || bytes > BYTES_MAX
      end
    end

    def lease_one(id, wait)
      response = @connection.post("lease", { **@request, once: id }, wait:)
      Lease.of_response(response, @connection) unless response.code == "204"
    end

    def send_outcomes(reports, limit)
      query = limit.zero? ? {} : { **@request, function: nil, next: @request[:function], limit: [limit, OUTCOMES_MAX].min, once: @next_id }
      answer = insist { Connection.parse(@connection.post("outcomes", query, "[#{reports.map(&:json).join(",")}]"), "outcomes") }
      rejected = reports.zip(answer["outcomes"]).reject { |_, result| result["accepted"] }
      rejected.each { |report, result| Gearmesh.log("the outcome of #{report.lease} is rejected: #{result.dig("error", "message")}") }
      recover unless rejected.empty? || limit.zero?
      @next_id = SecureRandom.hex unless answer["jobs"].empty?
      answer["jobs"].map { |facts| Lease.new(facts, @connection) }
    end

    # A response with a rejected outcome has no jobs, although the call may have leased some. A single request gets only one of
    # them. Its release repeats the id in a call for many outcomes, which gets the others.
    def recover
      lease = insist { lease_one(@next_id, 0) } or return
      @slots.free(-1)
      add(lease, Outcome::UNSTARTED)
    end

    # Repeats the block for as long as the cluster is unavailable. Returns nil if `give_up` ends that.
    def insist(give_up = nil)
      yield
    rescue Error => e
      raise unless e.temporary? || e.reason == "INTERNAL"
      Gearmesh.log(e.message)
      return if give_up&.call
      sleep(0.2 + rand(0.8))
      retry
    end
  end
end
