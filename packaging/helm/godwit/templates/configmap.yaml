{{- include "godwit.checkUpgrade" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "godwit.name" . }}
  labels: {{- include "godwit.labels" (list . "node") | nindent 4 }}
data:
  godwit.toml: |
    {{- include "godwit.config" . | nindent 4 }}
