# docs/guides/deployment.md explains this chart.

image:
  repository: "" # required: the image that you built from the Dockerfile
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # - name: SECRET

# One pod runs for each store, in this order. The first store is the initial primary. Add and remove
# stores only at the end. Keys other than `name` and `nodeUrl` go to [stores.NAME] in godwit.toml.
# Without `url`, the store is a directory on the pod's volume.
#   - name: sgp1
#     url: s3://backups?endpoint=https://sgp1.example.com
#     access_key: env:SGP1_ACCESS_KEY
#     secret_key: env:SGP1_SECRET_KEY
# With `replicas`, that many pods share the store (docs/guides/scaling.md), and divide the shards of
# config.group.shards. The number can change later, but a store cannot gain or lose the key.
#     replicas: 3
#     catalog: postgres://godwit@db/godwit
#     catalogPassword: { name: SECRET, key: password }
stores:
  - name: a
  - name: b
  - name: c

# A bucket at a third location, which replaces etcd, so that two stores suffice. The keys go to
# [stores.witness].
#   url: s3://my-witness?region=eu-west-1
#   access_key: env:WITNESS_ACCESS_KEY
#   secret_key: env:WITNESS_SECRET_KEY
witness: {}

# For a group that spans Kubernetes clusters: the one store that this release runs. Every store then
# needs a `nodeUrl`, such as https://home.example.com:7071, that leads to its `siteService`.
site: ""
siteService:
  type: LoadBalancer
  annotations: {}

# A Job creates the buckets that do not exist. The chart never deletes a bucket.
buckets: []

# Access keys in addition to `admin`. Each entry goes to [s3.keys.ID]. Without `secret_key`, the
# secret is s3_secret.ID in the release's Secret.
#   app: { all: [photos] }
#   backup: { read: ["*"], list: ["*"], secret_key: "env:BACKUP_SECRET" }
accessKeys: {}

# Settings of godwit.toml (docs/reference/config.md), merged over those of the chart. Tables are
# merged, other values are replaced, and "" removes a key. `group` is [groups.main].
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

# A Secret with cluster_secret, nodes_token, api_token, metrics_token, s3_secret, and the secrets of
# `accessKeys`. If empty, the chart generates the Secret once.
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

# Each Ingress exists if it has hosts. `tlsSecret` names the certificate for those hosts.
ingress:
  s3: { hosts: [], className: "", tlsSecret: "", annotations: {} }
  console: { hosts: [], className: "", tlsSecret: "", annotations: {} }

serviceAccount:
  existingName: "" # default: the chart creates an account without any rights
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

# Allow 25 seconds more than `drain_timeout` in config.node.
terminationGracePeriodSeconds: 60

# These settings apply to godwit's StatefulSet and its pods.
annotations: {}
podAnnotations: {}
podLabels: {}
affinity: {}
extraVolumes: [] # - {name: public, secret: {secretName: SECRET, defaultMode: 0440}}
extraVolumeMounts: [] # - {name: public, mountPath: /public, readOnly: true}

# These three settings apply to all pods.
spread:
  topologyKey: kubernetes.io/hostname # or topology.kubernetes.io/zone
  whenUnsatisfiable: DoNotSchedule
nodeSelector: {}
tolerations: []

etcd:
  # The URLs of an existing etcd. Without these and a witness, the chart runs three members.
  endpoints: []
  image: quay.io/coreos/etcd:v3.5.21
  persistence:
    size: 4Gi
    storageClass: ""
  resources:
    requests: { cpu: 100m, memory: 128Mi }
  affinity: {}
