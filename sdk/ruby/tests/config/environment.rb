require_relative "application"
require_relative "../lib/journal"

Rails.application.initialize!
