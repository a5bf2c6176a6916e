# Lets pods authenticate with a token of their service account: docs/operating/kubernetes-clients.md#service-account-tokens.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: statefulset.yaml
    target: { kind: StatefulSet, name: gearmesh }
