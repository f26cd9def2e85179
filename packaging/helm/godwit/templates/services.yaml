{{- $name := include "godwit.name" . }}
{{- $labels := include "godwit.labels" (list . "node") }}
# Clients use this Service. Any node serves any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "godwit.labels" (list . "endpoint") | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- $labels | nindent 4 }}
  ports:
    - { name: s3, port: 9000, targetPort: s3, appProtocol: {{ include "godwit.s3Scheme" . }} }
    - { name: api, port: 7070, targetPort: api, appProtocol: https }
---
# This Service names the pods, which must reach each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - { name: nodes, port: 7071, targetPort: nodes }
    - { name: api, port: 7070, targetPort: api }
{{- if .Values.site }}
---
# The other sites reach this node here, also before the node is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-site
  labels: {{- include "godwit.labels" (list . "site") | nindent 4 }}
  annotations: {{ toJson .Values.siteService.annotations }}
spec:
  type: {{ .Values.siteService.type }}
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - { name: nodes, port: 7071, targetPort: nodes }
{{- end }}
