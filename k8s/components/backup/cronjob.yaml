apiVersion: batch/v1
kind: CronJob
metadata:
  name: gearmesh-backup
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  schedule: 0 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          # The name differs from that of the nodes, so that their services and their disruption budget do not select this pod.
          labels:
            app.kubernetes.io/name: gearmesh-backup
            app.kubernetes.io/component: create
          annotations:
            cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp
        spec:
          serviceAccountName: gearmesh
          automountServiceAccountToken: false
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: gearmesh
              imagePullPolicy: IfNotPresent
              args: [backup, create, --to, "s3://BUCKET/PREFIX", "--endpoint=gearmesh:7730"]
              env:
                - { name: GEARMESH_TLS_CA, value: /run/gearmesh/tls/ca.crt }
                - { name: GEARMESH_TOKEN_FILE, value: /run/gearmesh/admin/token }
              envFrom:
                - secretRef: { name: gearmesh-s3 }
              resources:
                requests: { cpu: 100m, memory: 256Mi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: gearmesh-tls, mountPath: /run/gearmesh/tls, readOnly: true }
                - { name: gearmesh-admin, mountPath: /run/gearmesh/admin, readOnly: true }
                - { name: tmp, mountPath: /tmp }
          volumes:
            - name: gearmesh-tls
              secret:
                secretName: gearmesh-tls
                defaultMode: 288
                items: [{ key: ca.crt, path: ca.crt }]
            - name: gearmesh-admin
              secret:
                secretName: gearmesh-admin
                defaultMode: 288
                items: [{ key: token, path: token }]
            - { name: tmp, emptyDir: {} }
