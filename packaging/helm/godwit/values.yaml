# docs/guides/deployment.md explains this chart.

image:
  repository: "" # required: the image that you built from the Dockerfile
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # - name: SECRET

# One pod runs for each store, in this order. The first store is the initial primary. Add and remove
# stores only at the end. Keys other than `name` go to [stores.NAME] in godwit.toml. Without `url`,
# the store is a directory on the pod's volume.
#   - name: sgp1
#     url: s3://backups?endpoint=https://sgp1.example.com
#     access_key: env:SGP1_ACCESS_KEY
#     secret_key: env:SGP1_SECRET_KEY
stores:
  - name: a
  - name: b
  - name: c

# Further keys of godwit.toml (docs/reference/config.md). `group` is [groups.main].
config:
  group:
    mode: semi_sync
  node: {}
  api: {}
  s3: {}
  log:
    format: json

# The sources of the variables that "env:NAME" refers to.
envFrom: [] # - secretRef: {name: SECRET}

# A Secret with cluster_secret, nodes_token, api_token, metrics_token and s3_secret.
# If empty, the chart generates the Secret once.
existingSecret: ""

tls:
  # A Secret with ca.crt, tls.crt and tls.key. If empty, the chart generates the Secret once.
  existingSecret: ""
  # Further host names for the generated certificate.
  extraNames: []

clusterDomain: cluster.local

service:
  type: ClusterIP
  annotations: {}

# Requires the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

persistence:
  size: 20Gi
  storageClass: "" # default: the cluster's default class

resources:
  requests: { cpu: 500m, memory: 512Mi }

# Allow 25 seconds more than `drain` in config.node.
terminationGracePeriodSeconds: 60

# These three settings apply to the pods of godwit and of etcd.
spread:
  topologyKey: kubernetes.io/hostname # or topology.kubernetes.io/zone
  whenUnsatisfiable: DoNotSchedule
nodeSelector: {}
tolerations: []

etcd:
  # The URLs of an existing etcd. If empty, the chart runs three members with mutual TLS.
  endpoints: []
  image: quay.io/coreos/etcd:v3.5.21
  persistence:
    size: 4Gi
    storageClass: ""
  resources:
    requests: { cpu: 100m, memory: 128Mi }
