# Six storage nodes in three zones, a writer and two replicas. See docs/how-to/run-on-several-machines.md.
#
# Before you apply it:
# - Replace zone-a, zone-b and zone-c with values of your label topology.kubernetes.io/zone.
# - Replace the image with one that has aurora-engine installed, and set the URL of your etcd.
# - kubectl create secret generic aurora-tls --from-file=certs
# - kubectl create secret generic aurora-sql --from-file=server.crt --from-file=server.key --from-file=password
#
# Raise a StatefulSet's replicas to 3 to give its zone a spare.
apiVersion: v1
kind: ConfigMap
metadata: {name: aurora}
data:
  AURORA_URL: aurora://etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379/shop
  AURORA_TLS: /etc/aurora/certs
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: aurora-node}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: aurora-node}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-a}
spec:
  replicas: 2
  serviceName: aurora-node
  selector: {matchLabels: {app: aurora-node, zone: zone-a}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-a}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-a}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      containers:
        - name: node
          image: aurora-engine
          command: [aurora-engine, node, /data/node, --zone=zone-a, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          readinessProbe: {tcpSocket: {port: 7400}}
          volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /etc/aurora/certs, readOnly: true}]
      volumes: [{name: tls, secret: {secretName: aurora-tls}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-b}
spec:
  replicas: 2
  serviceName: aurora-node
  selector: {matchLabels: {app: aurora-node, zone: zone-b}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-b}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-b}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      containers:
        - name: node
          image: aurora-engine
          command: [aurora-engine, node, /data/node, --zone=zone-b, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          readinessProbe: {tcpSocket: {port: 7400}}
          volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /etc/aurora/certs, readOnly: true}]
      volumes: [{name: tls, secret: {secretName: aurora-tls}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: aurora-zone-c}
spec:
  replicas: 2
  serviceName: aurora-node
  selector: {matchLabels: {app: aurora-node, zone: zone-c}}
  template:
    metadata: {labels: {app: aurora-node, zone: zone-c}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: zone-c}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: aurora-node}}}
      containers:
        - name: node
          image: aurora-engine
          command: [aurora-engine, node, /data/node, --zone=zone-c, --etcd=$(AURORA_URL), "--listen=$(POD_IP):7400"]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          readinessProbe: {tcpSocket: {port: 7400}}
          volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /etc/aurora/certs, readOnly: true}]
      volumes: [{name: tls, secret: {secretName: aurora-tls}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
---
# Only the writer is ready, so it gets the connections of the service aurora. A rolling update would wait for a replica
# for ever.
apiVersion: apps/v1
kind: Deployment
metadata: {name: aurora-instance}
spec:
  replicas: 3
  strategy: {type: Recreate}
  selector: {matchLabels: {app: aurora-instance}}
  template:
    metadata: {labels: {app: aurora-instance}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: aurora-instance}}}
      containers:
        - name: instance
          image: aurora-engine
          command: [aurora-engine, serve, $(AURORA_URL), --host=0.0.0.0, --http-host=0.0.0.0, --http-port=9187]
          args: [--tls-cert=/etc/aurora/sql/server.crt, --tls-key=/etc/aurora/sql/server.key]
          envFrom: [configMapRef: {name: aurora}]
          env: [{name: AURORA_PASSWORD, valueFrom: {secretKeyRef: {name: aurora-sql, key: password}}}]
          readinessProbe: {httpGet: {path: /health/writer, port: 9187}, periodSeconds: 1}
          volumeMounts: [{name: tls, mountPath: /etc/aurora/certs}, {name: sql, mountPath: /etc/aurora/sql}]
      volumes: [{name: tls, secret: {secretName: aurora-tls}}, {name: sql, secret: {secretName: aurora-sql}}]
---
apiVersion: v1
kind: Service
metadata: {name: aurora}
spec:
  selector: {app: aurora-instance}
  ports: [{name: postgresql, port: 5432}]
---
# Any instance, for reads.
apiVersion: v1
kind: Service
metadata: {name: aurora-reader}
spec:
  selector: {app: aurora-instance}
  publishNotReadyAddresses: true
  ports: [{name: postgresql, port: 5432}]
