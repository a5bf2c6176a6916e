{{- $pod := include "gearmesh.nodePod" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gearmesh.metadata" "gearmesh" | nindent 2 }}
  annotations:
    # Shows the next upgrade whether it changes the pods.
    checksum/pod: {{ sha256sum $pod | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: gearmesh-peers
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        {{- include "gearmesh.metadata" "data" | nindent 8 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
