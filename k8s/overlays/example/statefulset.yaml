# Storage class. Use fast local disks, because every submission waits for fdatasync.
- op: add
  path: /spec/volumeClaimTemplates/0/spec/storageClassName
  value: fast
- op: replace
  path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
  value: 100Gi
# An additional setting. docs/reference/configuration.md describes all settings.
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --jobs-failed-retention-ms=14d
