# Static configuration of Traefik 3 in front of a secure cluster: docs/operating/proxies.md.
entryPoints:
  gearmesh:
    address: ":443"
    transport:
      respondingTimeouts:
        # The default of 60 s limits the whole request, and so ends the stream of each worker once a minute.
        readTimeout: 0
    http2:
      # As many calls on one connection as a node accepts.
      maxConcurrentStreams: 1000

providers:
  file:
    filename: /etc/traefik/routes.yaml

global:
  checkNewVersion: false
  sendAnonymousUsage: false
