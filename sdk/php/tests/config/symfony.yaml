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
    routing:
      "*": default

services:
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
