# Six storage nodes in three zones, a writer and two replicas, and a proxy that finds the writer.
# docs/how-to/deploy.md says what to change and which secrets to create before you apply it.
apiVersion: v1
kind: ConfigMap
metadata: {name: aurora}
data:
  AURORA_URL: aurora://etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379/shop
  AURORA_TLS: /etc/aurora/certs
  # Sorts spill here, and instances keep their disk cache here. It is an emptyDir on the machine's disk.
  TMPDIR: /var/cache/aurora
---
# The StatefulSets must name a service. Members find the nodes through etcd, whether or not they are ready.
apiVersion: v1
kind: Service
metadata: {name: aurora-node}
spec:
  clusterIP: None
  selector: {app: aurora-node}
  ports: [{name: storage, port: 7400}]
---
# A budget limits evictions, such as those of kubectl drain. It does not limit updates.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: aurora-node}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: aurora-node}}
---
# The three StatefulSets differ only in their zone.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-a, labels: {app: aurora-node}}
spec:
  replicas: 2
  serviceName: aurora-node
  # Rolling updates of the three sets would stop three nodes at once, and lose the quorum. Use restart-nodes.sh.
  updateStrategy: {type: OnDelete}
  # A node is ready only once a writer runs, which needs four nodes. So no node may wait for another to be ready.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: aurora-node, zone: zone-a}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-a}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-a}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: node
          image: aurora-engine:0.4.0
          command: [aurora-engine, node, /data/node, --zone=zone-a, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          # The pod is not ready until this succeeds. A rebuild can take hours, so the threshold is out of reach.
          startupProbe:
            exec: {command: [sh, -c, 'exec aurora-engine wait-for-node "$AURORA_URL" "$POD_IP:7400" --timeout 20']}
            timeoutSeconds: 60
            periodSeconds: 5
            failureThreshold: 1000000
          readinessProbe: {tcpSocket: {port: 7400}}
          resources: {requests: {cpu: 1, memory: 4Gi}, limits: {memory: 4Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: temp, mountPath: /var/cache/aurora}
            - {name: tls, mountPath: /etc/aurora/certs, readOnly: true}
      volumes:
        - {name: temp, emptyDir: {}}
        - {name: tls, secret: {secretName: aurora-tls, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-b, labels: {app: aurora-node}}
spec:
  replicas: 2
  serviceName: aurora-node
  updateStrategy: {type: OnDelete}
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: aurora-node, zone: zone-b}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-b}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: node
          image: aurora-engine:0.4.0
          command: [aurora-engine, node, /data/node, --zone=zone-b, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          startupProbe:
            exec: {command: [sh, -c, 'exec aurora-engine wait-for-node "$AURORA_URL" "$POD_IP:7400" --timeout 20']}
            timeoutSeconds: 60
            periodSeconds: 5
            failureThreshold: 1000000
          readinessProbe: {tcpSocket: {port: 7400}}
          resources: {requests: {cpu: 1, memory: 4Gi}, limits: {memory: 4Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: temp, mountPath: /var/cache/aurora}
            - {name: tls, mountPath: /etc/aurora/certs, readOnly: true}
      volumes:
        - {name: temp, emptyDir: {}}
        - {name: tls, secret: {secretName: aurora-tls, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-c, labels: {app: aurora-node}}
spec:
  replicas: 2
  serviceName: aurora-node
  updateStrategy: {type: OnDelete}
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: aurora-node, zone: zone-c}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-c}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-c}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: node
          image: aurora-engine:0.4.0
          command: [aurora-engine, node, /data/node, --zone=zone-c, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          startupProbe:
            exec: {command: [sh, -c, 'exec aurora-engine wait-for-node "$AURORA_URL" "$POD_IP:7400" --timeout 20']}
            timeoutSeconds: 60
            periodSeconds: 5
            failureThreshold: 1000000
          readinessProbe: {tcpSocket: {port: 7400}}
          resources: {requests: {cpu: 1, memory: 4Gi}, limits: {memory: 4Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: temp, mountPath: /var/cache/aurora}
            - {name: tls, mountPath: /etc/aurora/certs, readOnly: true}
      volumes:
        - {name: temp, emptyDir: {}}
        - {name: tls, secret: {secretName: aurora-tls, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: aurora-instance}
spec:
  replicas: 3
  # Each zone has one instance, so a fourth pod could not be scheduled.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  # The proxy must find a new instance in DNS, which may cache for 30 s, before that instance becomes the writer.
  minReadySeconds: 40
  selector: {matchLabels: {app: aurora-instance}}
  template:
    metadata: {labels: {app: aurora-instance}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: aurora-instance}}}
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: instance
          image: aurora-engine:0.4.0
          command: [aurora-engine, serve, $(AURORA_URL), --host=0.0.0.0, --http-host=0.0.0.0, --http-port=9187]
          args: ["--listen=$(POD_IP):7401", --tls-cert=/etc/aurora/sql/server.crt, --tls-key=/etc/aurora/sql/server.key]
          envFrom: [configMapRef: {name: aurora}]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: AURORA_PASSWORD_FILE, value: /etc/aurora/sql/password}
          # Replicas pass too. There is no liveness probe: /health also fails when only the storage is down.
          readinessProbe: {httpGet: {path: /health, port: 9187}, periodSeconds: 3, timeoutSeconds: 2}
          resources: {requests: {cpu: 1, memory: 4Gi}, limits: {memory: 4Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: temp, mountPath: /var/cache/aurora}
            - {name: tls, mountPath: /etc/aurora/certs, readOnly: true}
            - {name: sql, mountPath: /etc/aurora/sql, readOnly: true}
      volumes:
        - {name: temp, emptyDir: {}}
        - {name: tls, secret: {secretName: aurora-tls, defaultMode: 0440}}
        - {name: sql, secret: {secretName: aurora-sql, defaultMode: 0440}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: aurora-instance}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: aurora-instance}}
---
# Any healthy instance, for reads.
apiVersion: v1
kind: Service
metadata: {name: aurora-reader}
spec:
  selector: {app: aurora-instance}
  ports: [{name: postgresql, port: 5432}]
---
# The addresses of all instances, for the proxy.
apiVersion: v1
kind: Service
metadata: {name: aurora-instances}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: aurora-instance}
  ports: [{name: postgresql, port: 5432}]
---
# A service cannot select a pod by its role, so HAProxy asks each instance. TLS passes through it unchanged.
apiVersion: v1
kind: ConfigMap
metadata: {name: aurora-proxy}
data:
  haproxy.cfg: |
    global
      maxconn 4000
    resolvers cluster
      parse-resolv-conf
      # Keep the known addresses while DNS is down.
      hold timeout 24h
      hold refused 24h
      hold other 24h
    listen writer
      bind :5432
      mode tcp
      option tcpka
      option redispatch
      timeout connect 2s
      timeout check 2s
      timeout client 24h
      timeout server 24h
      option httpchk GET /health/writer
      default-server check port 9187 inter 1s rise 1 fall 3 on-marked-down shutdown-sessions
      server-template instance 8 "aurora-instances.${NAMESPACE}.svc.cluster.local:5432" resolvers cluster resolve-prefer ipv4 init-addr none init-state down
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: aurora-proxy}
spec:
  replicas: 2
  selector: {matchLabels: {app: aurora-proxy}}
  template:
    metadata: {labels: {app: aurora-proxy}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: aurora-proxy}}}
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, runAsUser: 10001}
      containers:
        - name: proxy
          image: haproxy:3.2
          env: [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
          # HAProxy needs a few seconds to find the instances and to check them.
          readinessProbe: {tcpSocket: {port: 5432}, initialDelaySeconds: 10}
          resources: {requests: {cpu: 100m, memory: 256Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /usr/local/etc/haproxy, readOnly: true}]
      volumes: [{name: config, configMap: {name: aurora-proxy}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: aurora-proxy}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: aurora-proxy}}
---
# The writer.
apiVersion: v1
kind: Service
metadata: {name: aurora}
spec:
  selector: {app: aurora-proxy}
  ports: [{name: postgresql, port: 5432}]
