# One Ordain process with all services, on SQLite; see docs/containers.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ordain
spec:
  # SQLite serves one process. A second replica would have a database of its own.
  replicas: 1
  serviceName: ordain
  selector:
    matchLabels: {app.kubernetes.io/name: ordain}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ordain}
    spec:
      automountServiceAccountToken: false
      # Otherwise Kubernetes sets variables that start with ORDAIN_.
      enableServiceLinks: false
      # Longer than [node] graceful_shutdown_timeout.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        fsGroup: 10053
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: ordain
          # Replace it with the name under which you pushed the image.
          image: localhost/ordain
          # Without requests, the pod is among the first to be evicted. See docs/explanation/sizing.md for large sites.
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          ports:
            - {name: api, containerPort: 9001}
            - {name: health, containerPort: 9002}
            - {name: dns-udp, containerPort: 5354, protocol: UDP}
            - {name: dns-tcp, containerPort: 5354}
          # No probe uses /healthcheck. It also fails while only writes do, as on a full volume, and then neither a
          # restart nor removal from the Service helps: both would stop DNS.
          readinessProbe:
            httpGet: {path: /healthcheck/traffic, port: health}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/ordain}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: ordain
spec:
  selector: {app.kubernetes.io/name: ordain}
  ports:
    - {name: api, port: 9001, targetPort: api}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
