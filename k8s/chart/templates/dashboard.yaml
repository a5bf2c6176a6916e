{{- if .Values.grafanaDashboard.enabled -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: gearmesh-dashboard
  labels:
    app.kubernetes.io/name: gearmesh
    {{- with .Values.grafanaDashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  gearmesh.json: {{ include "gearmesh.file" (list . "files/dashboard.json") | toJson }}
{{- end }}
