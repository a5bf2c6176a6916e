# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
# Only the nodes can reach the peer port. All pods of this namespace can reach gRPC; an overlay can add other namespaces. All
# pods of the Kubernetes cluster can reach the HTTP port, for metrics and probes. That port also serves the dashboard and the
# HTTP API: narrow its rule before you set http-open. Needs a network plugin that enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: gearmesh
      ports:
        - protocol: TCP
          port: peer
    - from:
        - podSelector: {}
      ports:
        - protocol: TCP
          port: grpc
    - from:
        - namespaceSelector: {}
      ports:
        - protocol: TCP
          port: http
