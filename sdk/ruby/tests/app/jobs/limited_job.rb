class LimitedJob < TaskJob
  queue_as :limited

  def gearmesh_options = { key: arguments.first, run_timeout: 1.second }
end
