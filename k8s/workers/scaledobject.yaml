apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: checksum
spec:
  scaleTargetRef:
    name: checksum
  minReplicaCount: 0
  maxReplicaCount: 8
  # Seconds between two checks for any demand, and seconds without demand after which the last pod stops.
  pollingInterval: 5
  cooldownPeriod: 300
  triggers:
    - type: metrics-api
      # The number of pods is the demand divided by targetValue, rounded up.
      metricType: AverageValue
      metadata:
        url: https://gearmesh.gearmesh.svc:7732/v1/demand?function=checksum
        valueLocation: demand
        # The concurrency of one pod.
        targetValue: "4"
        authMode: bearer
      authenticationRef:
        name: checksum
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: checksum
spec:
  secretTargetRef:
    - { parameter: token, name: checksum, key: keda.token }
