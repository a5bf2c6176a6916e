{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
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
      ports:
        - protocol: TCP
          port: http
{{- end }}
