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
