{{- $protocol := ternary "tcp" "https" .Values.tls.acceptPlainText }}
{{- if not (include "gearmesh.tls" .) }}{{ $protocol = "kubernetes.io/h2c" }}{{ end -}}
apiVersion: v1
kind: Service
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  selector:
    app.kubernetes.io/name: gearmesh
  ports:
    - name: grpc
      port: 7730
      targetPort: grpc
      appProtocol: {{ $protocol }}
---
apiVersion: v1
kind: Service
metadata:
  name: gearmesh-peers
  labels:
    app.kubernetes.io/name: gearmesh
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
