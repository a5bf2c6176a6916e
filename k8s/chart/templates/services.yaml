{{- $protocol := ternary "tcp" "https" .Values.tls.acceptPlainText }}
{{- if not (include "gearmesh.tls" .) }}{{ $protocol = "kubernetes.io/h2c" }}{{ end -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh" .Values.service) | nindent 2 }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  {{- range $key, $value := pick (.Values.service | default dict) "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector:
    app.kubernetes.io/name: gearmesh
  ports:
    - name: grpc
      port: 7730
      targetPort: grpc
      appProtocol: {{ $protocol }}
    {{- if dig "http" true (.Values.service | default dict) }}
    - name: http
      port: 7732
      targetPort: http
      appProtocol: {{ replace "kubernetes.io/h2c" "http" $protocol }}
    {{- end }}
    {{- if (.Values.gearman).enabled }}
    - { name: gearman, port: 4730, targetPort: gearman, appProtocol: tcp }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh-peers") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: gearmesh
  ports:
    - name: peer
      port: 7731
      targetPort: peer
    - name: grpc
      port: 7730
      targetPort: grpc
      appProtocol: {{ $protocol }}
    {{- if (.Values.gearman).enabled }}
    - { name: gearman, port: 4730, targetPort: gearman, appProtocol: tcp }
    {{- end }}
