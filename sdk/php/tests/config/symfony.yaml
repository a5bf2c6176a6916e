framework:
  secret: test
  serializer: { enabled: true }
  property_access: { enabled: true }
  messenger:
    transports:
      default: &transport
        dsn: "%env(GEARMESH_URL)%"
        retry_strategy: { max_retries: 2, delay: 10 }
        options: { use_notify: true }
      high: *transport
      failed: *transport
      guarded: { <<: *transport, failure_transport: failed }
      json: { <<: *transport, serializer: messenger.transport.symfony_serializer }
      patient: { <<: *transport, retry_strategy: { delay: 3600000 } }
      # These work with Redis too.
      first: &either
        dsn: "%env(DSN)%-first?%env(DSN_OPTIONS)%"
        retry_strategy: { max_retries: 2, delay: 0 }
        failure_transport: lost
      second:
        <<: *either
        dsn: "%env(DSN)%-second?%env(DSN_OPTIONS)%"
        retry_strategy: { max_retries: 1, delay: 200 }
        serializer: messenger.transport.symfony_serializer
      lost: { dsn: "%env(DSN)%-lost?%env(DSN_OPTIONS)%", retry_strategy: { max_retries: 1, delay: 0 } }
    routing:
      "*": default

parameters:
  env(DSN): "gearmesh://127.0.0.1/unused"
  env(DSN_OPTIONS): "namespace=unused"

services:
  App\MessengerObserver:
    tags: [kernel.event_subscriber]
  App\Handler:
    tags:
      [
        { name: messenger.message_handler, method: __invoke },
        { name: messenger.message_handler, method: audit },
      ]
  App\BatchHandler:
    tags: [messenger.message_handler]
  bus: { alias: messenger.default_bus, public: true }
  transports: { alias: messenger.receiver_locator, public: true }
