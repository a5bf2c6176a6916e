apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh" .Values.serviceAccount) | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh") | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [gearmesh]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "gearmesh.metadata" (list . "gearmesh") | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: gearmesh }
subjects:
  - { kind: ServiceAccount, name: gearmesh }
