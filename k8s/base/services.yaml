# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
# For clients and workers: connects them to any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  selector:
    app.kubernetes.io/name: gearmesh
  ports:
    - name: grpc
      port: 7730
      targetPort: grpc
      # HTTP/2 over TLS. Without this field, a service mesh infers plain text from the name of the port.
      appProtocol: https
    # The HTTP API, from which autoscalers read the demand, and the dashboard.
    - name: http
      port: 7732
      targetPort: http
      appProtocol: https
---
# For the nodes themselves: gives each pod a name, such as gearmesh-0.gearmesh-peers.
apiVersion: v1
kind: Service
metadata:
  name: gearmesh-peers
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  clusterIP: None
  # Nodes become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gearmesh
  ports:
    - name: peer
      port: 7731
      targetPort: peer
    # When a node redirects workers to another node, they connect directly to its pod.
    - name: grpc
      port: 7730
      targetPort: grpc
      appProtocol: https
