{{- if .Values.monitoring.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      honorLabels: true
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
        - sourceLabels: [__meta_kubernetes_namespace]
          targetLabel: job
          replacement: gearmesh/$1
      {{- if include "gearmesh.tls" . }}
      scheme: https
      tlsConfig:
        serverName: gearmesh
        ca:
          secret: { name: {{ quote .Values.tls.secretName }}, key: ca.crt }
      authorization:
        credentials: { name: {{ quote .Values.monitoring.tokenSecretName }}, key: token }
      {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
    {{- with .Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "gearmesh.file" (list . "files/prometheus-rules.yml") | nindent 2 }}
{{- end }}
