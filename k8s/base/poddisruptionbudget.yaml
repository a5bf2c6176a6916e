# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
# Kubernetes may evict one node at a time, for example to drain a machine. From three nodes on, the others are a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
