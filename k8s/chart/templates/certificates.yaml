{{- if eq .Values.tls.source "cert-manager" -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: gearmesh-self-signed
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gearmesh-ca
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  isCA: true
  commonName: Gearmesh CA
  secretName: gearmesh-ca
  duration: 87600h
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Never
  issuerRef: { kind: Issuer, name: gearmesh-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: gearmesh-ca
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  ca:
    secretName: gearmesh-ca
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  commonName: gearmesh
  secretName: {{ quote .Values.tls.secretName }}
  duration: 2160h
  renewBefore: 720h
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - "*.gearmesh-peers.{{ .Release.Namespace }}.svc"
    - gearmesh.{{ .Release.Namespace }}
    - gearmesh.{{ .Release.Namespace }}.svc
    - gearmesh.{{ .Release.Namespace }}.svc.cluster.local
    - gearmesh
    - localhost
    {{- range .Values.tls.extraDnsNames }}
    - {{ quote . }}
    {{- end }}
  ipAddresses: [127.0.0.1]
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  issuerRef: { kind: Issuer, name: gearmesh-ca }
{{- end }}
