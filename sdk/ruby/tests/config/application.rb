require "bundler/setup"
require "logger"
require "rails"
require "active_job/railtie"
require "active_record/railtie"
require "action_mailer/railtie"

Bundler.require

module Shop
  class Application < Rails::Application
    config.load_defaults Rails::VERSION::STRING.to_f
    config.root = File.expand_path("..", __dir__)
    config.cache_classes = !ENV.key?("RELOAD")
    # The other programs start faster without it.
    config.eager_load = config.cache_classes && $PROGRAM_NAME.include?("gearmesh-work")
    config.secret_key_base = "test"
    config.logger = ActiveSupport::Logger.new(ENV.key?("LOG") ? $stdout : nil)
    config.log_level = ENV.key?("LOG") ? :info : :warn
    config.action_mailer.delivery_method = :file
    config.action_mailer.file_settings = { location: ENV.fetch("STATE") }
    config.action_mailer.deliver_later_queue_name = "mail"
    config.active_job.queue_adapter = ENV.fetch("ADAPTER", "gearmesh").to_sym
  end
end
