{{- range include "godwit.runsEtcd" . | empty | ternary (list "node") (list "node" "etcd") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "godwit.name" $ }}-{{ . }}
  labels: {{- include "godwit.labels" (list $ .) | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "godwit.labels" (list $ .) | nindent 6 }}
{{- end }}
