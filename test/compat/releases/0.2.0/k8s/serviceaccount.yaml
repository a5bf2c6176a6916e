# The nodes do not use the Kubernetes API, so they get no token. components/service-account-tokens mounts one explicitly.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
automountServiceAccountToken: false
