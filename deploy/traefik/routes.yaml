# Dynamic configuration for traefik.yaml. Replace the name, the addresses of the nodes and the paths of the certificates.
http:
  routers:
    gearmesh-grpc:
      rule: Host(`gearmesh.example.com`) && (PathPrefix(`/gearmesh.`) || PathPrefix(`/grpc.`))
      service: gearmesh-grpc
      tls: {}
    # The dashboard, its WebSocket, and the HTTP API below /gearmesh/v1.
    gearmesh-http:
      rule: Host(`gearmesh.example.com`) && PathPrefix(`/gearmesh/`)
      middlewares: [gearmesh-prefix]
      service: gearmesh-http
      tls: {}

  middlewares:
    gearmesh-prefix:
      stripPrefix:
        prefixes: [/gearmesh]

  services:
    gearmesh-grpc:
      loadBalancer:
        serversTransport: gearmesh
        healthCheck: { path: /readyz, port: 7732, interval: 2s, timeout: 1500ms }
        servers:
          - url: https://10.0.0.1:7730
          - url: https://10.0.0.2:7730
          - url: https://10.0.0.3:7730
    gearmesh-http:
      loadBalancer:
        serversTransport: gearmesh
        healthCheck: { path: /readyz, interval: 2s, timeout: 1500ms }
        servers:
          - url: https://10.0.0.1:7732
          - url: https://10.0.0.2:7732
          - url: https://10.0.0.3:7732

  serversTransports:
    gearmesh:
      rootCAs: [/etc/gearmesh/ca.crt]

tls:
  certificates:
    - certFile: /etc/gearmesh/proxy.crt
      keyFile: /etc/gearmesh/proxy.key
