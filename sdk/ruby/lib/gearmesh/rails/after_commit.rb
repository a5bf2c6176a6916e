module Gearmesh
  # Runs a block when all open transactions of this thread have committed. It takes part in them like a record, because Rails
  # before 7.2 has no other hook. Unlike that of Rails 7.2, this hook also runs if an earlier `after_commit` has raised.
  class AfterCommit
    # Runs the block at once if no transaction is open.
    def self.run(&block)
      # The transaction around a test is not joinable, and never commits.
      connections = pools.filter_map(&:active_connection?).select { |connection| connection.current_transaction.joinable? }
      return yield if connections.empty?
      hook = new(connections.size, block)
      connections.each { |connection| connection.add_transaction_record(hook) }
    end

    # Returns the pools of all databases and roles.
    def self.pools
      return [] if !defined?(::ActiveRecord::Base) || ::ActiveRecord.autoload?(:Base)
      handler = ::ActiveRecord::Base.connection_handler
      handler.respond_to?(:each_connection_pool) ? handler.each_connection_pool.to_a : handler.all_connection_pools
    end

    def initialize(transactions, block)
      @transactions = transactions
      @block = block
    end

    def committed!(**) = (@block.call if (@transactions -= 1).zero?)
    def rolledback!(**) = nil
    def before_committed!(**) = nil
    def trigger_transactional_callbacks? = true
  end
end
