{{/* The prefix of all object names. The limit leaves room for the suffixes of a StatefulSet. */}}
{{- define "godwit.name" -}}
{{ contains "godwit" .Release.Name | ternary .Release.Name (print .Release.Name "-godwit") | trunc 46 | trimSuffix "-" }}
{{- end }}

{{/* The DNS domain of the Services in the release's namespace. */}}
{{- define "godwit.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "godwit.secret" -}}
{{ .Values.existingSecret | default (include "godwit.name" .) }}
{{- end }}

{{- define "godwit.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print (include "godwit.name" .) "-tls") }}
{{- end }}

{{- define "godwit.image" -}}
"{{ required "set image.repository to your godwit image" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- end }}

{{/* The scheme of the S3 port, which `config` can change. */}}
{{- define "godwit.s3Scheme" -}}
{{ (include "godwit.settings" . | fromJson).s3.certificate_file | empty | ternary "http" "https" }}
{{- end }}

{{/* Is "true" if the chart runs etcd, and otherwise empty. */}}
{{- define "godwit.runsEtcd" -}}
{{ if not (or .Values.witness .Values.etcd.endpoints) }}true{{ end }}
{{- end }}

{{/* The host names of the chart's etcd members, separated by commas. */}}
{{- define "godwit.etcdHosts" -}}
{{- $etcd := print (include "godwit.name" .) "-etcd" }}
{{- range $i := until 3 }}{{ if $i }},{{ end }}{{ $etcd }}-{{ $i }}.{{ $etcd }}.{{ include "godwit.domain" $ }}{{ end }}
{{- end }}

{{/* Labels, which also serve as selectors. Takes (list ROOT COMPONENT). */}}
{{- define "godwit.labels" -}}
app.kubernetes.io/name: godwit
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The settings that all pods share. Takes (list ROOT COMPONENT). */}}
{{- define "godwit.pod" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: false
# Service links would define variables that start with GODWIT_ or ETCD_.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  # By default, each restart makes all files group-writable, which godwit rejects for secrets.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
imagePullSecrets: {{ toJson $values.image.pullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: {{ $values.spread.topologyKey }}
    whenUnsatisfiable: {{ $values.spread.whenUnsatisfiable }}
    nodeTaintsPolicy: Honor
    labelSelector:
      matchLabels: {{- include "godwit.labels" . | nindent 8 }}
{{- end }}

{{- define "godwit.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end }}

{{/* The claim of the volume `data`. Takes a `persistence` value. */}}
{{- define "godwit.claim" -}}
- metadata:
    name: data
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .storageClass }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests: { storage: {{ quote .size }} }
{{- end }}
