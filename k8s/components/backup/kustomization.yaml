# Writes a full backup to S3 each night: docs/operating/kubernetes-backups.md#back-up. It needs TLS, and the Secret gearmesh-s3 with
# variables such as AWS_ACCESS_KEY_ID. Set the store with this patch in your overlay:
#
#   - target: { kind: CronJob, name: gearmesh-backup }
#     patch: |
#       - { op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/args/3, value: "s3://BUCKET/PREFIX" }
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - cronjob.yaml
