class PlainWorker
  include Sidekiq::Worker
end
