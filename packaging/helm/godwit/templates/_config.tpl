{{/* The chart's settings with `config` merged over them, as JSON. */}}
{{- define "godwit.settings" -}}
{{- $settings := include "godwit.defaults" . | fromYaml }}
{{- $overrides := deepCopy .Values.config }}
{{- $_ := mergeOverwrite $settings (omit $overrides "group") (dict "groups" (dict "main" $overrides.group)) }}
{{- if or (ne $settings.api.listen "0.0.0.0:7070") (ne $settings.s3.listen "0.0.0.0:9000") }}
{{- fail "config cannot change `listen`, because the Services and the probes use the chart's ports" }}
{{- end }}
{{- if not $settings.api.certificate_file }}
{{- fail "config.api.certificate_file cannot be empty, because the probes use HTTPS" }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{/* The settings that follow from all values except `config`, as YAML. */}}
{{- define "godwit.defaults" -}}
{{- include "godwit.checkTopology" . }}
{{- $name := include "godwit.name" . }}
node:
  # The root of the volume belongs to another user, and may hold lost+found.
  data_dir: /var/lib/godwit/data
  ca_file: /run/godwit/tls/ca.crt
  cluster_secret: file:/run/godwit/secrets/cluster_secret
api:
  listen: 0.0.0.0:7070
  operate_token: file:/run/godwit/secrets/api_token
  metrics_token: file:/run/godwit/secrets/metrics_token
  certificate_file: /run/godwit/tls/tls.crt
  key_file: /run/godwit/tls/tls.key
s3:
  listen: 0.0.0.0:9000
  new_buckets_in: main
  certificate_file: /run/godwit/tls/tls.crt
  key_file: /run/godwit/tls/tls.key
  keys:
    admin: { secret_key: "file:/run/godwit/secrets/s3_secret", all: ["*"] }
    {{- range $id, $key := .Values.accessKeys }}
    {{ quote $id }}: {{ merge (deepCopy $key) (dict "secret_key" (print "file:/run/godwit/secrets/s3_secret." $id)) | toJson }}
    {{- end }}
{{- $nodes := dict }}
{{- $stores := dict }}
{{- $ordinal := 0 }}
{{- range $store := .Values.stores }}
{{- $table := merge (omit $store "name" "nodeUrl" "replicas" "catalogPassword") (dict "region" .name "url" "file:///var/lib/godwit/objects") }}
{{- /* Within one cluster, a node has the name of its pod. */}}
{{- $pods := list }}
{{- range until (int .replicas) }}
{{- $pods = append $pods (printf "%s-%s-%d" $name $store.name .) }}
{{- else }}
{{- $pods = list ($.Values.site | empty | ternary (printf "%s-%d" $name $ordinal) .name) }}
{{- $ordinal = add1 $ordinal }}
{{- $_ := set $table "node" (first $pods) }}
{{- end }}
{{- range $pods }}
{{- $url := $store.nodeUrl | default (printf "https://%s.%s-nodes.%s:7071" . $name (include "godwit.domain" $)) }}
{{- $_ := set $nodes . (dict "url" $url "listen" "0.0.0.0:7071" "region" (empty $store.replicas | ternary "" $table.region)) }}
{{- end }}
{{- $_ := set $stores .name $table }}
{{- end }}
{{- with .Values.witness }}{{ $_ := set $stores "witness" . }}{{ end }}
nodes: {{ toJson $nodes }}
stores: {{ toJson $stores }}
groups:
  main:
    primary: {{ quote (first .Values.stores).name }}
    targets:
      {{- range rest .Values.stores }}
      - store: {{ quote .name }}
      {{- end }}
    {{- if and (eq (len .Values.stores) 2) (ne (toString .Values.config.group.mode) "async") }}
    # Otherwise the loss of either store would stop all writes.
    on_insufficient_acks: degrade
    {{- end }}
    nodes_token: file:/run/godwit/secrets/nodes_token
    nodes_certificate: /run/godwit/tls/tls.crt
    nodes_key: /run/godwit/tls/tls.key
    nodes_client_ca: /run/godwit/tls/ca.crt
    {{- if .Values.witness }}
    coordinator: witness
    {{- else }}
    etcd_prefix: /godwit/{{ .Release.Namespace }}/{{ $name }}
    {{- if .Values.etcd.endpoints }}
    etcd: {{ toJson .Values.etcd.endpoints }}
    {{- else }}
    etcd:
      {{- range include "godwit.etcdHosts" . | splitList "," }}
      - https://{{ . }}:2379
      {{- end }}
    etcd_certificate: /run/godwit/tls/tls.crt
    etcd_key: /run/godwit/tls/tls.key
    {{- end }}
    {{- end }}
{{- end }}

{{/* Fails if `stores`, `witness`, `etcd` and `site` do not describe a group that can fail over. */}}
{{- define "godwit.checkTopology" -}}
{{- $names := list }}
{{- range .Values.stores }}
{{- if has .name (append $names "witness") }}
{{- fail (printf "stores: the name '%s' is reserved or used twice" .name) }}
{{- end }}
{{- if ne (empty .nodeUrl) (empty $.Values.site) }}
{{- fail "set `site` together with a `nodeUrl` for every store" }}
{{- end }}
{{- if regexMatch "://[^/@]*:[^/@]*@|[?&]password=" (.catalog | default "") }}
{{- fail (printf "stores: the catalog's password of '%s' would be visible in a ConfigMap; use catalogPassword" .name) }}
{{- end }}
{{- if .replicas }}{{ include "godwit.checkSharedStore" (list $ .) }}{{ end }}
{{- $names = append $names .name }}
{{- end }}
{{- if and .Values.witness .Values.etcd.endpoints }}
{{- fail "set either `witness` or etcd.endpoints" }}
{{- end }}
{{- if and (eq (len $names) 2) (include "godwit.runsEtcd" .) }}
{{- fail "two stores need a `witness` or etcd.endpoints at a third location" }}
{{- end }}
{{- with .Values.site }}
{{- if not (has . $names) }}
{{- fail (printf "site: there is no store '%s'" .) }}
{{- end }}
{{- if not (and $.Values.witness $.Values.existingSecret $.Values.tls.existingSecret) }}
{{- fail "`site` needs `witness`, existingSecret and tls.existingSecret, because all sites must agree on them" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Fails if several pods cannot share a store. Takes (list ROOT STORE). */}}
{{- define "godwit.checkSharedStore" -}}
{{- $root := first . }}
{{- $store := last . }}
{{- if not (and $store.catalog (regexMatch "^(s3|azure)://" ($store.url | default ""))) }}
{{- fail (printf "stores: '%s' has `replicas`, and needs an S3 or Azure `url` and a `catalog`" $store.name) }}
{{- end }}
{{- if or $root.Values.witness $root.Values.site }}
{{- fail "stores: `replicas` needs etcd, and excludes `witness` and `site`" }}
{{- end }}
{{- $set := printf "%s-%s" (include "godwit.name" $root) $store.name }}
{{- if or (eq $store.name "etcd") (not (regexMatch "^[a-z0-9-]{1,51}[a-z0-9]$" $set)) }}
{{- fail (printf "stores: '%s' cannot name a StatefulSet; use a short store name in lower case, other than 'etcd'" $set) }}
{{- end }}
{{- end }}

{{/* Fails if an upgrade would move a store to another pod, and so to another volume. */}}
{{- define "godwit.checkUpgrade" -}}
{{- $installed := dig "data" "godwit.toml" "" (lookup "v1" "ConfigMap" .Release.Namespace (include "godwit.name" .)) }}
{{- range $name, $store := (include "godwit.settings" . | fromJson).stores }}
{{- $table := regexFind (printf `\[stores\.%s\](\n.+)*` $name) $installed }}
{{- $node := regexFind `\nnode = "[^"]*` $table | trimPrefix "\nnode = \"" }}
{{- if and $table (ne $node ($store.node | default "")) }}
{{- fail (printf "stores: '%s' would lose its volume; keep the order of the stores, and do not add or remove `replicas`" $name) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The checksum whose change restarts the pods. It omits the nodes of shared stores, which announce
themselves in etcd, so that a change of `replicas` restarts no pod.
*/}}
{{- define "godwit.configChecksum" -}}
{{- $settings := include "godwit.settings" . | fromJson }}
{{- range $name, $node := $settings.nodes }}
{{- if $node.region }}{{ $_ := unset $settings.nodes $name }}{{ end }}
{{- end }}
{{- toJson $settings | sha256sum }}
{{- end }}

{{/* godwit.toml, which all pods share. */}}
{{- define "godwit.config" -}}
{{ include "godwit.tomlTable" (list list (include "godwit.settings" . | fromJson)) | trim }}
{{- end }}

{{/*
Writes a table and its subtables, without the keys that are null or "". Takes (list PATH TABLE).
Helm's toToml would turn integers into floats.
*/}}
{{- define "godwit.tomlTable" -}}
{{- $path := first . }}
{{- $lines := list }}
{{- $subtables := "" }}
{{- range $key, $value := last . }}
{{- $quoted := regexMatch "^[A-Za-z0-9_-]+$" $key | ternary $key (toRawJson $key) }}
{{- if kindIs "map" $value }}
{{- $subtables = print $subtables (include "godwit.tomlTable" (list (append $path $quoted) $value)) }}
{{- else if not (has (toJson $value) (list "null" `""`)) }}
{{- if and (regexMatch "(secret|secret_key|account_key|token|password|webhook)$" $key) (not (regexMatch "^(env|file):" (toString $value))) }}
{{- fail (printf "%s would be visible in a ConfigMap; write \"env:NAME\" and set envFrom" $key) }}
{{- end }}
{{- $lines = append $lines (printf "%s = %s" $quoted (include "godwit.tomlValue" (list $value))) }}
{{- end }}
{{- end }}
{{- if $lines }}{{ printf "\n[%s]\n%s\n" (join "." $path) (join "\n" $lines) }}{{ end }}
{{- $subtables }}
{{- end }}

{{/* Writes a value on one line. Takes (list VALUE). */}}
{{- define "godwit.tomlValue" -}}
{{- $value := first . }}
{{- $items := list }}
{{- if kindIs "map" $value }}
{{- range $key, $item := $value }}
{{- $items = append $items (printf "%s = %s" $key (include "godwit.tomlValue" (list $item))) }}
{{- end }}
{{- printf "{ %s }" (join ", " $items) }}
{{- else if kindIs "slice" $value }}
{{- range $value }}{{ $items = append $items (include "godwit.tomlValue" (list .)) }}{{ end }}
{{- printf "[%s]" (join ", " $items) }}
{{- else }}
{{- toRawJson $value }}
{{- end }}
{{- end }}
