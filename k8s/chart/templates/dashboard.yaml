{{- if .Values.grafanaDashboard.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh-dashboard" .Values.grafanaDashboard) | nindent 2 }}
data:
  gearmesh.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
