# A cluster of three in the namespace `chat`. No image is published: build one, and push it to a registry of yours.
#   docker build -f deploy/docker/Dockerfile -t registry.example.com/flotilla:VERSION .
#   docker push registry.example.com/flotilla:VERSION
# Set `image` and FLOTILLA_TRUSTED_PROXIES below. Then:
#   kubectl create namespace chat
#   (umask 077; set -C; head -c 32 /dev/urandom > secret) && kubectl -n chat create secret generic flotilla --from-file=secret
#   kubectl -n chat apply -f deploy/kubernetes/flotilla.yaml
# Pods that run take a later change only when restart.sh starts them anew.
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
# No eviction takes away the majority.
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
  # A rolling update does not ask the budget: it would stop a pod while another is down. Use restart.sh.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null
  selector:
    matchLabels:
      app: flotilla
  template:
    metadata:
      labels:
        app: flotilla
    spec:
      automountServiceAccountToken: false
      # A node whose folder of backups hangs ends itself by SIGKILL. The first process of a container cannot.
      shareProcessNamespace: true
      # drain-timeout-ms, and at least 15 s more.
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
          image: registry.example.com/flotilla:VERSION
          # A pod is a node of the cluster file, unless it has joined or the secret flotilla-join tells it to.
          command:
            - sh
            - -c
            - |
              host=$POD_NAME.flotilla
              own="--data /data --peer $host:6062 --client $host:6060 --admin $host:6061"
              own="$own --listen-peer 0.0.0.0:6062 --listen-client 0.0.0.0:6060 --listen-admin 0.0.0.0:6061"
              if [ -e /data/membership.json ]; then
                exec flotilla serve $own
              elif [ -e /run/join/$POD_NAME ]; then
                exec flotilla serve $own $(cat /run/join/$POD_NAME) \
                  --join flotilla-0.flotilla:6061 --join flotilla-1.flotilla:6061 --join flotilla-2.flotilla:6061
              else
                exec flotilla serve --config /etc/flotilla/cluster.json --node $POD_NAME
              fi
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # Where the pods of your Ingress are. If this is wrong, all clients count as one and share its limits.
            - name: FLOTILLA_TRUSTED_PROXIES
              value: 10.244.0.0/16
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
            - name: join
              mountPath: /run/join
              readOnly: true
            # For flotilla backup drill.
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: config
          configMap:
            name: flotilla
        - name: secret
          secret:
            secretName: flotilla
            defaultMode: 0440
        - name: join
          secret:
            secretName: flotilla-join
            optional: true
            defaultMode: 0440
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
