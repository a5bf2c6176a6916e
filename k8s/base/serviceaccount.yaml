# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
# The StatefulSet mounts the token explicitly, so that containers that an overlay adds do not get it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
automountServiceAccountToken: false
