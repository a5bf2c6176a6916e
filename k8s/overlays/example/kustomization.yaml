# Example of an overlay. Copy this folder, change the copy, and apply it: kubectl apply -k k8s/overlays/YOURS
# It uses certificates from "gearmesh certs" in a plain Secret. Create the Secrets first: docs/operating/kubernetes.md#install.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gearmesh
resources:
  - ../../base
  - namespace.yaml
components:
  # Remove these two lines if there is no Prometheus operator.
  - ../../components/monitoring
  - ../../components/monitoring-tls
images:
  - name: gearmesh
    newName: images.example.com/gearmesh
    newTag: 0.9.0
patches:
  - path: statefulset.yaml
    target:
      kind: StatefulSet
      name: gearmesh
  - path: networkpolicy.yaml
    target:
      kind: NetworkPolicy
      name: gearmesh
