if defined?(Sidekiq)
  Sidekiq.logger.level = :warn
  Sidekiq.configure_server do |config|
    # By default, Sidekiq looks for due jobs only every 5 s, and begins after more than 10 s.
    (config.respond_to?(:[]=) ? config : config.options)[:poll_interval_average] = 0.2
  end
end
