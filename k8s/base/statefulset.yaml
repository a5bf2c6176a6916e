# Generated from k8s/chart by "npm run k8s:base". Edit only the comments here.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
  # The members of the cluster follow this number: docs/operating/kubernetes-updates.md#change-the-number-of-nodes.
  replicas: 3
  serviceName: gearmesh-peers
  # All pods start at the same time, because a node becomes ready only when the others run too.
  podManagementPolicy: Parallel
  # Kubernetes replaces the pods from the last to the first, even while another one is down. A node that the majority needs
  # therefore delays its stop: docs/operating/kubernetes-updates.md#a-pod-stays-terminating.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      partition: 0
  # Seconds that a replaced pod must be ready before Kubernetes replaces the next one.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: gearmesh
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gearmesh
    spec:
      serviceAccountName: gearmesh
      automountServiceAccountToken: false
      # The environment variables that Kubernetes derives from services are not needed.
      enableServiceLinks: false
      # A week: the longest time for which a node can delay its stop. A usual stop takes at most 35 s.
      terminationGracePeriodSeconds: 604800
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Each node runs on its own machine. If two of three nodes shared a machine, its loss would stop the cluster.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: gearmesh
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: gearmesh
      containers:
        - name: gearmesh
          image: gearmesh
          imagePullPolicy: IfNotPresent
          # The arguments are equal for all pods. Each node uses the name of its pod. The addresses of the nodes contain the
          # namespace, because nodes also send these addresses to workers, which can be in other namespaces.
          args:
            - server
            - --id-from-hostname
            - --peers-template=gearmesh-{i}.gearmesh-peers.$(POD_NAMESPACE).svc:7731
            # The nodes that found the cluster. Further nodes join it.
            - --replicas=3
            - --cluster-name=gearmesh
            # A folder below the mount point, so that an operator can move the whole directory within the volume.
            - --data-dir=/data/gearmesh
            - --listen-grpc=0.0.0.0:7730
            - --listen-peer=0.0.0.0:7731
            - --listen-http=0.0.0.0:7732
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Flags for Node.js. The server derives the size of its heap from the memory limit, so none are needed. Overlays
            # may refer to this entry by its position.
            - name: NODE_OPTIONS
              value: ""
            # Variables instead of arguments, so that a patch can change or remove each of them by its name.
            - name: GEARMESH_TLS_CERT
              value: /run/gearmesh/tls/tls.crt
            - name: GEARMESH_TLS_KEY
              value: /run/gearmesh/tls/tls.key
            - name: GEARMESH_TLS_PEER_CA
              value: /run/gearmesh/tls/ca.crt
            - name: GEARMESH_ADMIN_TOKEN_FILE
              value: /run/gearmesh/admin/token
            # For commands in "kubectl exec". They call the node of their pod as the administrator.
            - name: GEARMESH_TLS_CA
              value: /run/gearmesh/tls/ca.crt
            - name: GEARMESH_TOKEN_FILE
              value: /run/gearmesh/admin/token
            - name: GEARMESH_JOIN
              value: "true"
            - name: GEARMESH_SCALE_WITH
              value: gearmesh
            # For commands in "kubectl exec": the root is read-only, and an emptyDir would block "kubectl drain".
            - name: TMPDIR
              value: /data
            # If the pod has an IPv6 address, the node listens on [::] instead of 0.0.0.0.
            - name: GEARMESH_POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: grpc
              containerPort: 7730
            - name: peer
              containerPort: 7731
            - name: http
              containerPort: 7732
          # Delays the stop until services send no new connections to this pod. The delay is part of the grace period above.
          lifecycle: { preStop: { exec: { command: [sleep, "5"] } } }
          # The probes need neither TLS nor a credential.
          # Allows ten minutes for opening the data directory. A node that loads its state or waits for others counts as started.
          startupProbe:
            httpGet:
              path: /startupz
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 300
            terminationGracePeriodSeconds: 45
          # The pod gets no traffic while the node forms a cluster, catches up, is sick, stops, or has no leader for more than 10 s.
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 2
          # Restarts only a process that no longer works. The probe succeeds even without a leader, because a restart would not
          # help.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 45
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
            # The node divides this memory between jobs and heap. It needs at least 384Mi. There is no CPU limit, because a
            # throttled leader sends its heartbeats late.
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            # Whole folders, because Kubernetes does not update a file that is mounted with subPath.
            - name: gearmesh-tls
              mountPath: /run/gearmesh/tls
              readOnly: true
            - name: gearmesh-admin
              mountPath: /run/gearmesh/admin
              readOnly: true
            - name: gearmesh-account
              mountPath: /var/run/secrets/kubernetes.io/serviceaccount
              readOnly: true
      # The mode 288 is 0440. The files belong to root and to fsGroup.
      volumes:
        - name: gearmesh-tls
          secret:
            secretName: gearmesh-tls
            defaultMode: 288
            items:
              - { key: tls.crt, path: tls.crt }
              - { key: tls.key, path: tls.key }
              - { key: ca.crt, path: ca.crt }
        - name: gearmesh-admin
          secret:
            secretName: gearmesh-admin
            defaultMode: 288
            items:
              - { key: token, path: token }
        # The files with which a node reads the number of replicas.
        - name: gearmesh-account
          projected:
            defaultMode: 288
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3607 }
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - { key: ca.crt, path: ca.crt }
              - downwardAPI:
                  items:
                    - { path: namespace, fieldRef: { fieldPath: metadata.namespace } }
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          app.kubernetes.io/name: gearmesh
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
