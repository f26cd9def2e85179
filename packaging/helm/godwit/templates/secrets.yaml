{{- /*
An upgrade reuses the generated Secrets. Like the volumes, they survive `helm uninstall`, because
the stored access keys cannot be decrypted without cluster_secret.
*/}}
{{- $name := include "godwit.name" . }}
{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "godwit.labels" (list . "node") | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- $keys := list "cluster_secret" "nodes_token" "api_token" "metrics_token" "s3_secret" }}
  {{- range $id, $key := .Values.accessKeys }}
  {{- if not $key.secret_key }}{{ $keys = append $keys (print "s3_secret." $id) }}{{ end }}
  {{- end }}
  {{- range $keys }}
  {{ . }}: {{ get $old . | default (randAlphaNum 40 | b64enc) | quote }}
  {{- end }}
{{- end }}
{{- if not .Values.tls.existingSecret }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}-tls
  labels: {{- include "godwit.labels" (list . "node") | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (print $name "-tls")).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $domain := include "godwit.domain" . }}
  {{- $service := printf "%s.%s" $name .Release.Namespace }}
  {{- $names := list "localhost" $name $service (print $service ".svc") (print $name "." $domain) (printf "*.%s-nodes.%s" $name $domain) }}
  {{- $names = concat $names (include "godwit.etcdHosts" . | splitList ",") .Values.tls.extraNames }}
  {{- $ca := genCA (print $name " CA") 3650 }}
  {{- $certificate := genSignedCert $name (list "127.0.0.1") $names 3650 $ca }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
