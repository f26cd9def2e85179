{{- define "godwit.bucketsPod" -}}
{{ include "godwit.pod" (list . "buckets") }}
restartPolicy: OnFailure
containers:
  - name: buckets
    image: {{ include "godwit.image" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command:
      - sh
      - -ec
      - |
        call() { godwit "$@" --ca-file /run/godwit/tls/ca.crt --token-file /run/godwit/secrets/api_token; }
        until call bucket list; do sleep 2; done
        for bucket; do call bucket info "$bucket" 2>/dev/null || call bucket create "$bucket"; done
      - buckets
      {{- range .Values.buckets }}
      - {{ quote . }}
      {{- end }}
    env:
      - name: GODWIT_API
        value: https://{{ include "godwit.name" . }}.{{ include "godwit.domain" . }}:7070
    resources:
      requests: { cpu: 10m, memory: 32Mi }
    securityContext: {{- include "godwit.containerSecurity" . | nindent 6 }}
    volumeMounts:
      - { name: secrets, mountPath: /run/godwit/secrets, readOnly: true }
      - { name: tls, mountPath: /run/godwit/tls, readOnly: true }
volumes:
  - name: secrets
    secret:
      secretName: {{ include "godwit.secret" . }}
      defaultMode: 0440
      items: [{ key: api_token, path: api_token }]
  - name: tls
    secret:
      secretName: {{ include "godwit.tlsSecret" . }}
      items: [{ key: ca.crt, path: ca.crt }]
{{- end }}

{{- if .Values.buckets }}
{{- $pod := include "godwit.bucketsPod" . }}
{{- $labels := include "godwit.labels" (list . "buckets") }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job is immutable, so each change needs a new name. A hook would block the first of two sites.
  name: {{ include "godwit.name" . }}-buckets-{{ sha256sum $pod | trunc 8 }}
  labels: {{- $labels | nindent 4 }}
spec:
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec: {{- $pod | nindent 6 }}
{{- end }}
