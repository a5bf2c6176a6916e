# Lets cert-manager create and renew the Secret gearmesh-tls. An overlay with this component also needs the "replacements" of
# overlays/cert-manager: kustomize applies components before it sets the namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ca.yaml
  - certificate.yaml
