# Example of workers that KEDA scales. Copy this folder, and change the copy: docs/operating/autoscaling.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - deployment.yaml
  - scaledobject.yaml
