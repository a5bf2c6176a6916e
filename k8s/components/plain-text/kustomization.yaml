# Runs the nodes without encryption, authentication and Secrets. Only the network policy restricts access.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: gearmesh }
    patch: |
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --insecure }
  - path: statefulset.yaml
  - target: { kind: Service, name: gearmesh }
    patch: |
      - { op: replace, path: /spec/ports/0/appProtocol, value: kubernetes.io/h2c }
      - { op: replace, path: /spec/ports/1/appProtocol, value: http }
  - target: { kind: Service, name: gearmesh-peers }
    patch: |
      - { op: replace, path: /spec/ports/1/appProtocol, value: kubernetes.io/h2c }
