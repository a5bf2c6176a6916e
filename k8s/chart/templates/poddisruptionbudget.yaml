apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
