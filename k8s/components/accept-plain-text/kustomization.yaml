# For the move of a running cluster to TLS: docs/operating/move-to-tls.md. The nodes offer TLS, but also accept plain text,
# and they execute and count unauthorised calls. The cluster is not protected until this component is removed.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, name: gearmesh }
    patch: |
      - { op: add, path: /spec/template/spec/containers/0/args/-, value: --insecure }
  # The port carries both TLS and plain text, so proxies must pass its bytes unchanged.
  - target: { kind: Service, name: gearmesh }
    patch: |
      - { op: replace, path: /spec/ports/0/appProtocol, value: tcp }
      - { op: replace, path: /spec/ports/1/appProtocol, value: tcp }
  - target: { kind: Service, name: gearmesh-peers }
    patch: |
      - { op: replace, path: /spec/ports/1/appProtocol, value: tcp }
