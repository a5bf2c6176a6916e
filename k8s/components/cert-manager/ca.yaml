# The cluster has its own CA. With a shared issuer, every user of that issuer could request the certificate of a node.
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
  # Ten years.
  duration: 87600h0m0s
  privateKey:
    algorithm: ECDSA
    size: 256
    # A renewal keeps the key, so that nodes and clients with the previous ca.crt accept new certificates.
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
