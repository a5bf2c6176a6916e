# Three nodes of one cluster. Use it through an overlay (k8s/overlays/example) that sets the namespace and the image. Use a
# separate namespace for each cluster, and no namePrefix, because the arguments of the nodes contain names of pods and services.
#
# The nodes require TLS and credentials, and need the Secrets gearmesh-tls and gearmesh-admin: see docs/operating/kubernetes.md.
# For a cluster that runs in plain text, first add components/plain-text to your overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - serviceaccount.yaml
  - role.yaml
  - services.yaml
  - statefulset.yaml
  - poddisruptionbudget.yaml
  - networkpolicy.yaml
