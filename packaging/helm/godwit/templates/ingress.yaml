{{- $name := include "godwit.name" . }}
{{- range $port, $ingress := dict "s3" .Values.ingress.s3 "api" .Values.ingress.console }}
{{- if $ingress.hosts }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}-{{ $port }}
  labels: {{- include "godwit.labels" (list $ "endpoint") | nindent 4 }}
  annotations: {{ toJson $ingress.annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - { secretName: {{ quote . }}, hosts: {{ toJson $ingress.hosts }} }
  {{- end }}
  rules:
    {{- range $ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}, port: { name: {{ $port }} } }
    {{- end }}
{{- end }}
{{- end }}
