# Three equal Ordain processes on your PostgreSQL, without a broker. They need the Secret `ordain`, and your own values
# wherever a comment says "Replace". See "A cluster on Kubernetes" in docs/reference/install.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: ordain
data:
  ordain.toml: |
    [auth]
    strategy = "token"

    [api]
    listen = ["0.0.0.0:9001"]
    console = true
    # Time for the Services to drop a pod that is stopping.
    drain_delay = "5s"
    # Behind an ingress, also set enable_proxy_headers_parsing and trusted_proxies.
    trusted_proxy_header = "X-Forwarded-For"

    [mdns]
    listen = ["0.0.0.0:5354"]
    # The pods read zones from the database, and need no transfers from each other.
    allow_transfer = []

    [mdns.rate_limit]
    # Keeps forged queries from turning the servers into amplifiers.
    responses_per_second = 100
    # Replace the last one with the network of your pods, which poll each other.
    exempt = ["127.0.0.0/8", "::1/128", "10.244.0.0/16"]

    [central]
    # Replace it with the contact of zones that are created without one.
    managed_resource_email = "hostmaster@example.org"

    [central.soa]
    # An outside secondary goes on answering for two weeks without these servers.
    expire = 1209600
    # Resolvers cache the brief absence of a record for five minutes instead of an hour.
    minimum = 300

    [central.quotas]
    # For each project; -1 means unlimited.
    zones = 1000
    zone_recordsets = 100000
    zone_records = 100000
    recordset_records = 100
    api_export_size = 100000

    [delegation]
    # Replace it with a recursive resolver, such as the one in a pod's /etc/resolv.conf.
    resolvers = ["10.96.0.10:53"]
    check_interval = "1d"

    [producer.journal_trim]
    # How far the history and undo reach back.
    time_threshold = "90d"

    [producer.zone_purge]
    # How long a deleted zone can be undeleted.
    time_threshold = "90d"

    [worker]
    # A change is ACTIVE once all pods serve it, or at least half of them after three seconds.
    threshold_percentage = 50
    threshold_wait = "3s"

    [transport]
    kind = "in-process"

    [coordinator]
    kind = "raft"
    state_path = "/var/lib/ordain/coordinator"

    [coordinator.raft]
    listen = "0.0.0.0:9005"
    # A pod's search list completes these names, in any namespace.
    peers = ["ordain-0.ordain-peers:9005", "ordain-1.ordain-peers:9005", "ordain-2.ordain-peers:9005"]

    [pools]
    file = "/etc/ordain/pools.yaml"

    [health]
    # /healthcheck and /metrics, without authentication.
    listen = ["0.0.0.0:9002"]
  pools.yaml: |
    - name: default
      # Replace them with your name servers' names.
      ns_records:
        - {hostname: ns1.example.org., priority: 1}
        - {hostname: ns2.example.org., priority: 2}
        - {hostname: ns3.example.org., priority: 3}
      # Replace them with the same names, and the external addresses of the Services ordain-ns1 to ordain-ns3.
      attributes:
        ns_addresses_1: ns1.example.org. 192.0.2.1
        ns_addresses_2: ns2.example.org. 192.0.2.2
        ns_addresses_3: ns3.example.org. 192.0.2.3
      nameservers:
        - {host: ordain-0.ordain-peers, port: 5354}
        - {host: ordain-1.ordain-peers, port: 5354}
        - {host: ordain-2.ordain-peers, port: 5354}
      targets:
        - type: native
---
# Gives each pod a name that outlasts its address.
apiVersion: v1
kind: Service
metadata:
  name: ordain-peers
spec:
  clusterIP: None
  # The pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: ordain}
  ports:
    - {name: raft, port: 9005, targetPort: raft}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ordain
spec:
  # `peers` and `nameservers` in the ConfigMap list every pod.
  replicas: 3
  serviceName: ordain-peers
  # Raft forms only once all pods run. An update replaces one pod at a time, but does not wait for a pod that was
  # unready before. So start an update or `kubectl rollout restart` only while all pods are ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: ordain}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ordain}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: ordain}
      automountServiceAccountToken: false
      # Otherwise Kubernetes sets variables that start with ORDAIN_.
      enableServiceLinks: false
      # Longer than [api] drain_delay and [node] graceful_shutdown_timeout together.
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
          args: [serve]
          env:
            # A variable, so that commands under `kubectl exec` read the same file.
            - name: ORDAIN_CONFIG
              value: /etc/ordain/ordain.toml
            - name: ORDAIN__NODE__HOST
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: ORDAIN__MDNS__NSID
              value: $(ORDAIN__NODE__HOST)
            - name: ORDAIN__COORDINATOR__RAFT__ADVERTISE
              value: $(ORDAIN__NODE__HOST).ordain-peers:9005
            - name: ORDAIN__DATABASE__URL
              valueFrom:
                secretKeyRef: {name: ordain, key: DATABASE_URL}
            - name: ORDAIN__SECRETS__KEYS
              valueFrom:
                secretKeyRef: {name: ordain, key: SECRETS_KEYS}
            - name: ORDAIN__COORDINATOR__RAFT__SECRET
              valueFrom:
                secretKeyRef: {name: ordain, key: RAFT_SECRET}
            - name: ORDAIN__MDNS__COOKIE_SECRETS
              valueFrom:
                secretKeyRef: {name: ordain, key: COOKIE_SECRETS}
          # Without requests, the pod is among the first to be evicted. See docs/explanation/sizing.md for large sites.
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          ports:
            - {name: api, containerPort: 9001}
            - {name: health, containerPort: 9002}
            - {name: raft, containerPort: 9005}
            - {name: dns-udp, containerPort: 5354, protocol: UDP}
            - {name: dns-tcp, containerPort: 5354}
          # No probe uses /healthcheck. Without the database or a quorum it fails on all pods, which would stop DNS.
          readinessProbe:
            httpGet: {path: /healthcheck/dns, port: health}
            # The cluster's DNS caches a pod's former address, usually for 30 seconds. An update or a drain must not
            # stop the next pod before the others can reach this one.
            initialDelaySeconds: 30
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/ordain, readOnly: true}
            - {name: data, mountPath: /var/lib/ordain}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: ordain}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    # Holds the Raft log and the state folder, whose local copy of the zones takes up to 1 kB for each small zone.
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ordain
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: ordain}
---
# The API has no certificate, so it is reachable only inside the cluster.
apiVersion: v1
kind: Service
metadata:
  name: ordain
spec:
  selector: {app.kubernetes.io/name: ordain}
  ports:
    - {name: api, port: 9001, targetPort: api}
---
# One public address for each pod, so that resolvers can avoid one that answers SERVFAIL. The policy `Local` keeps the
# clients' addresses, on which the rate limit depends.
apiVersion: v1
kind: Service
metadata:
  name: ordain-ns1
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: {statefulset.kubernetes.io/pod-name: ordain-0}
  ports:
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: ordain-ns2
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: {statefulset.kubernetes.io/pod-name: ordain-1}
  ports:
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: ordain-ns3
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: {statefulset.kubernetes.io/pod-name: ordain-2}
  ports:
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
