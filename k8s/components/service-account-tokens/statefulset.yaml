# The issuer that kubeadm configures. The argument --oidc-issuer in an overlay takes precedence.
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: GEARMESH_OIDC_ISSUER
    value: https://kubernetes.default.svc.cluster.local
# The namespace is included, so that a token for one Gearmesh cluster is not valid for another.
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: GEARMESH_OIDC_AUDIENCE
    value: gearmesh.$(POD_NAMESPACE)
# By default, every service account may read these keys (ClusterRole system:service-account-issuer-discovery).
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: GEARMESH_OIDC_JWKS
    value: https://kubernetes.default.svc/openid/v1/jwks
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: GEARMESH_OIDC_CA
    value: /run/gearmesh/kubernetes/ca.crt
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: GEARMESH_OIDC_TOKEN_FILE
    value: /run/gearmesh/kubernetes/token
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value:
    name: gearmesh-kubernetes
    mountPath: /run/gearmesh/kubernetes
    readOnly: true
- op: add
  path: /spec/template/spec/volumes/-
  value:
    name: gearmesh-kubernetes
    projected:
      # 0440
      defaultMode: 288
      sources:
        - serviceAccountToken: { path: token }
        - configMap:
            name: kube-root-ca.crt
            items:
              - { key: ca.crt, path: ca.crt }
