{{- if .Values.serviceMonitor.enabled }}
{{- $labels := include "godwit.labels" (list . "node") }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "godwit.name" . }}
  labels: {{- mergeOverwrite (fromYaml $labels) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The alerts in packaging/prometheus expect job="godwit".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  endpoints:
    - port: api
      path: /metrics
      scheme: https
      interval: {{ .Values.serviceMonitor.interval }}
      authorization:
        credentials: { name: {{ include "godwit.secret" . }}, key: metrics_token }
      tlsConfig:
        serverName: {{ include "godwit.name" . }}.{{ include "godwit.domain" . }}
        ca:
          secret: { name: {{ include "godwit.tlsSecret" . }}, key: ca.crt }
{{- end }}
