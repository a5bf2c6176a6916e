{{- if .Values.monitoring.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh" .Values.monitoring) | nindent 2 }}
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
  {{- include "gearmesh.metadata" (list . "gearmesh" .Values.monitoring) | nindent 2 }}
spec:
  {{- $rules := .Files.Get "files/prometheus-rules.yml" | fromYaml }}
  {{- $namespace := `{{ reReplaceAll "^gearmesh/?" "" $labels.job }}` }}
  {{- range (first $rules.groups).rules }}
    {{- if and (.labels).exported_namespace $.Values.monitoring.routeJobAlerts }}
      {{- $_ := set .labels "namespace" $namespace }}
    {{- else if eq (toString .alert) "GearmeshMetricsMissing" }}
      {{- /* Without any target, the job names no cluster. */}}
      {{- $_ := set .labels "namespace" (printf `%s{{ if eq $labels.job "gearmesh" }}%s{{ end }}` $namespace $.Release.Namespace) }}
    {{- end }}
  {{- end }}
  {{- toYaml $rules | nindent 2 }}
{{- if .Values.backup.to }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh-backup" .Values.monitoring) | nindent 2 }}
spec:
  groups:
    - name: gearmesh-backup
      rules:
        # Lets the alerts report backups that have never worked.
        - record: job_kind:gearmesh_backup_configured
          expr: vector(1)
          labels: { job: gearmesh/{{ .Release.Namespace }}, kind: {{ ternary "log" "base" .Values.backup.follow }} }
{{- end }}
{{- end }}
