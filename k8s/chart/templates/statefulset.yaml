{{- $pod := include "gearmesh.nodePod" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- /* The checksum shows the next upgrade whether it changes the pods. */}}
  {{- include "gearmesh.metadata" (list . "gearmesh" (dict "annotations" (dict "checksum/pod" (sha256sum $pod)))) | nindent 2 }}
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
  {{- /* Immutable, so it gets no common labels. Without the fields that the API server adds, Argo CD reports a difference. */}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: gearmesh
      spec:
        volumeMode: Filesystem
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
