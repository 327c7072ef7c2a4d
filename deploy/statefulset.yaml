# Three members on Kubernetes. Push the image of Containerfile, set `image` below, and then run:
#
#     kubectl create secret generic kvorum --from-literal=peer-secret=$(openssl rand -hex 32) \
#       --from-literal=root-password=$(openssl rand -hex 16)
#     kubectl apply --filename statefulset.yaml
#
# Clients connect to http://kvorum:2379, and log in as root. After the first start, set CLUSTER_ID
# below. Give each cluster its own secret. See docs/operate/cluster.md.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  selector: { app: kvorum }
  ports:
    - { name: client, port: 2379 }
---
apiVersion: v1
kind: Service
metadata:
  name: kvorum-peers
spec:
  clusterIP: None
  # A member becomes ready only after its peers have reached it.
  publishNotReadyAddresses: true
  selector: { app: kvorum }
  ports:
    - { name: peer, port: 2380 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: kvorum }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
spec:
  serviceName: kvorum-peers
  replicas: 3
  # The first member is not ready until all three run. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: kvorum }
  template:
    metadata:
      labels: { app: kvorum }
    spec:
      # The services would otherwise add KVORUM_* variables to the environment.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        # Lets the image's user write to a new volume.
        fsGroup: 2379
        fsGroupChangePolicy: OnRootMismatch
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: kvorum }
      containers:
        - name: kvorum
          image: kvorum
          args:
            - serve
            - --name=$(POD_NAME)
            - --data-dir=data
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).kvorum-peers:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).kvorum-peers:2380
            - --peers=http://kvorum-0.kvorum-peers:2380,http://kvorum-1.kvorum-peers:2380,http://kvorum-2.kvorum-peers:2380
            - --expected-cluster-id=$(CLUSTER_ID)
            - --auth-root-password-file=/run/secrets/kvorum/root-password
          # A member keeps its keys and their history in memory, up to its quota of 2 GiB, so it can
          # grow to 3.3 GiB. To stay within this request, add --quota-backend-bytes=67108864.
          # See "Memory" in docs/hosts/embedding.md.
          resources:
            requests: { memory: 512Mi }
          env:
            # The ID that `kvorum status` shows. With it, the members never form another cluster.
            - name: CLUSTER_ID
              value: ""
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: ETCD_PEER_SECRET
              valueFrom:
                secretKeyRef: { name: kvorum, key: peer-secret }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          livenessProbe:
            httpGet: { path: /livez, port: client }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: client }
            timeoutSeconds: 5
            periodSeconds: 2
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: root-password, mountPath: /run/secrets/kvorum, readOnly: true }
      volumes:
        - name: root-password
          secret:
            secretName: kvorum
            items: [{ key: root-password, path: root-password }]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 8Gi }
