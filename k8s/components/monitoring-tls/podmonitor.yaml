- op: add
  path: /spec/podMetricsEndpoints/0/scheme
  value: https
- op: add
  path: /spec/podMetricsEndpoints/0/tlsConfig
  value:
    # Prometheus connects to the IP address of a pod, which the certificate does not contain.
    serverName: gearmesh
    ca:
      secret: { name: gearmesh-tls, key: ca.crt }
- op: add
  path: /spec/podMetricsEndpoints/0/authorization
  value:
    credentials: { name: gearmesh-metrics, key: token }
