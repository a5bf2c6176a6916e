{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: gearmesh
      ports:
        - protocol: TCP
          port: peer
    - from:
        - podSelector: {}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - protocol: TCP
          port: grpc
    - from:
        - namespaceSelector: {}
        {{- if include "gearmesh.isExternal" . }}
        {{- include "gearmesh.items" .Values.networkPolicy.clients | nindent 8 }}
        {{- end }}
      ports:
        - protocol: TCP
          port: http
    {{- if (.Values.gearman).enabled }}
    - from:
        - podSelector: {}
        {{- include "gearmesh.items" .Values.gearman.clients | nindent 8 }}
      ports:
        - protocol: TCP
          port: gearman
    {{- end }}
{{- end }}
