# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
# The only permission of the nodes: to read the number of replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [gearmesh]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: gearmesh }
subjects:
  - { kind: ServiceAccount, name: gearmesh }
