# A cluster of three in the namespace `chat`:
#   kubectl create namespace chat
#   npx flotilla key new --secret-file secret && kubectl -n chat create secret generic flotilla --from-file=secret
#   kubectl -n chat apply -f deploy/kubernetes/flotilla.yaml
# People need an invitation. See Let people in, in docs/operating/deploying.md.
# It takes no backups: cluster.json names no place for them. See Backups in docs/operating/deploying.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: flotilla
  namespace: chat
data:
  cluster.json: |
    {
      "cluster": {
        "name": "flotilla",
        "profile": "production",
        "secretFile": "/run/flotilla/secret"
      },
      "nodes": [
        {
          "name": "flotilla-0",
          "peer": "flotilla-0.flotilla:6062",
          "client": "flotilla-0.flotilla:6060",
          "admin": "flotilla-0.flotilla:6061",
          "listen": { "peer": "0.0.0.0:6062", "client": "0.0.0.0:6060", "admin": "0.0.0.0:6061" },
          "data": "/data"
        },
        {
          "name": "flotilla-1",
          "peer": "flotilla-1.flotilla:6062",
          "client": "flotilla-1.flotilla:6060",
          "admin": "flotilla-1.flotilla:6061",
          "listen": { "peer": "0.0.0.0:6062", "client": "0.0.0.0:6060", "admin": "0.0.0.0:6061" },
          "data": "/data"
        },
        {
          "name": "flotilla-2",
          "peer": "flotilla-2.flotilla:6062",
          "client": "flotilla-2.flotilla:6060",
          "admin": "flotilla-2.flotilla:6061",
          "listen": { "peer": "0.0.0.0:6062", "client": "0.0.0.0:6060", "admin": "0.0.0.0:6061" },
          "data": "/data"
        }
      ],
      "options": { "sign-up": "invitation" }
    }
---
# The nodes find each other by name, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: flotilla
  namespace: chat
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: flotilla
  ports:
    - name: peer
      port: 6062
    - name: admin
      port: 6061
---
# Clients come in here; an Ingress or load balancer that ends TLS stands in front.
apiVersion: v1
kind: Service
metadata:
  name: flotilla-client
  namespace: chat
spec:
  selector:
    app: flotilla
  ports:
    - name: client
      port: 80
      targetPort: client
---
# Never takes away the majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: flotilla
  namespace: chat
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: flotilla
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: flotilla
  namespace: chat
spec:
  serviceName: flotilla
  replicas: 3
  # All must run before the first is ready: the cluster begins with a majority.
  podManagementPolicy: Parallel
  # A node may learn only after some seconds that it needs snapshots. The next one must not stop before.
  minReadySeconds: 30
  selector:
    matchLabels:
      app: flotilla
  template:
    metadata:
      labels:
        app: flotilla
    spec:
      # Draining, and half a minute more.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise each new pod lets the group write all files, and edges refuse their secret then.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: flotilla
      containers:
        - name: flotilla
          image: flotilla
          args: [serve, --config, /etc/flotilla/cluster.json, --node, $(POD_NAME)]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: client
              containerPort: 6060
            - name: admin
              containerPort: 6061
            - name: peer
              containerPort: 6062
          # A first start, or a node that is refilled, may take minutes.
          startupProbe:
            httpGet:
              path: /healthz
              port: admin
            failureThreshold: 60
            periodSeconds: 2
          livenessProbe:
            httpGet:
              path: /healthz
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 2
          lifecycle:
            preStop:
              exec:
                # Until the services have heard that this pod goes.
                command: [sleep, '3']
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
            limits:
              memory: 2Gi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/flotilla
              readOnly: true
            - name: secret
              mountPath: /run/flotilla
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: flotilla
        - name: secret
          secret:
            secretName: flotilla
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
