{{/* godwit.toml, which all pods share. A node has the name of its pod. */}}
{{- define "godwit.config" -}}
{{- $name := include "godwit.name" . -}}
[node]
# The root of the volume belongs to another user, and may hold lost+found.
data_dir = "/var/lib/godwit/data"
ca_file = "/run/godwit/tls/ca.crt"
cluster_secret = "file:/run/godwit/secrets/cluster_secret"
{{- include "godwit.keys" .Values.config.node }}

[api]
listen = "0.0.0.0:7070"
operate_token = "file:/run/godwit/secrets/api_token"
metrics_token = "file:/run/godwit/secrets/metrics_token"
certificate_file = "/run/godwit/tls/tls.crt"
key_file = "/run/godwit/tls/tls.key"
{{- include "godwit.keys" .Values.config.api }}

[s3]
listen = "0.0.0.0:9000"
new_buckets_in = "main"
certificate_file = "/run/godwit/tls/tls.crt"
key_file = "/run/godwit/tls/tls.key"
{{- include "godwit.keys" .Values.config.s3 }}

[s3.keys.admin]
secret_key = "file:/run/godwit/secrets/s3_secret"
all = ["*"]

[log]
{{- include "godwit.keys" .Values.config.log }}
{{- range $i, $store := .Values.stores }}

[nodes.{{ $name }}-{{ $i }}]
url = "https://{{ $name }}-{{ $i }}.{{ $name }}-nodes.{{ include "godwit.domain" $ }}:7071"
region = "{{ .name }}"

[stores.{{ .name }}]
node = "{{ $name }}-{{ $i }}"
{{- include "godwit.keys" (merge (omit $store "name") (dict "url" "file:///var/lib/godwit/objects")) }}
{{- end }}

[groups.main]
primary = "{{ (first .Values.stores).name }}"
targets = [
{{- range rest .Values.stores }}
  { store = "{{ .name }}" },
{{- end }}
]
nodes_token = "file:/run/godwit/secrets/nodes_token"
nodes_certificate = "/run/godwit/tls/tls.crt"
nodes_key = "/run/godwit/tls/tls.key"
nodes_client_ca = "/run/godwit/tls/ca.crt"
{{- if .Values.etcd.endpoints }}
etcd = {{ toJson .Values.etcd.endpoints }}
{{- else }}
etcd = [
{{- range include "godwit.etcdHosts" . | splitList "," }}
  "https://{{ . }}:2379",
{{- end }}
]
etcd_certificate = "/run/godwit/tls/tls.crt"
etcd_key = "/run/godwit/tls/tls.key"
{{- end }}
{{- $prefix := dict "etcd_prefix" (printf "/godwit/%s/%s" .Release.Namespace $name) }}
{{- include "godwit.keys" (mergeOverwrite $prefix .Values.config.group) }}
{{- end }}
