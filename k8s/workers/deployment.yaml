apiVersion: apps/v1
kind: Deployment
metadata:
  name: checksum
spec:
  # No "replicas": each apply would override the autoscaler.
  selector:
    matchLabels:
      app.kubernetes.io/name: checksum
  template:
    metadata:
      labels:
        app.kubernetes.io/name: checksum
    spec:
      # --stop-after, and 15 s in which the worker ends and returns the remaining jobs.
      terminationGracePeriodSeconds: 315
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          # Replace the image and the arguments with those of your worker.
          image: images.example.com/gearmesh:v1
          args: [work, checksum, --concurrency=4, --stop-after=300s, --, sha256sum]
          env:
            - { name: GEARMESH_ENDPOINT, value: "gearmesh.gearmesh.svc:7730" }
            - { name: GEARMESH_TLS_CA, value: /run/gearmesh/ca.crt }
            - { name: GEARMESH_TOKEN_FILE, value: /run/gearmesh/worker.token }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: gearmesh, mountPath: /run/gearmesh, readOnly: true }
      volumes:
        - name: gearmesh
          secret:
            secretName: checksum
            defaultMode: 288
            items:
              - { key: ca.crt, path: ca.crt }
              - { key: worker.token, path: worker.token }
