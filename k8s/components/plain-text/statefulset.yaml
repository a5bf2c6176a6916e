apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gearmesh
spec:
  template:
    spec:
      containers:
        - name: gearmesh
          env:
            - name: GEARMESH_TLS_CERT
              $patch: delete
            - name: GEARMESH_TLS_KEY
              $patch: delete
            - name: GEARMESH_TLS_PEER_CA
              $patch: delete
            - name: GEARMESH_ADMIN_TOKEN_FILE
              $patch: delete
            - name: GEARMESH_TLS_CA
              $patch: delete
            - name: GEARMESH_TOKEN_FILE
              $patch: delete
          volumeMounts:
            - mountPath: /run/gearmesh/tls
              $patch: delete
            - mountPath: /run/gearmesh/admin
              $patch: delete
      volumes:
        - name: gearmesh-tls
          $patch: delete
        - name: gearmesh-admin
          $patch: delete
