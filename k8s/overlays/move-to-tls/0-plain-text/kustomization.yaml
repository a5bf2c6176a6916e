# Before the move: a cluster in plain text.
# Copy the list of components to your own overlay: docs/operating/move-to-tls.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gearmesh
resources:
  - ../../../base
components:
  - ../../../components/monitoring
  - ../../../components/plain-text
images:
  - name: gearmesh
    newName: images.example.com/gearmesh
    newTag: YOUR-TAG
