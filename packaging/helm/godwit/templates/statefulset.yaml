{{- $name := include "godwit.name" . }}
{{- /* Each store with `replicas` has a StatefulSet. The other stores have one pod each in a common set. */}}
{{- $sets := dict }}
{{- $unshared := 0 }}
{{- range .Values.stores }}
{{- if .replicas }}
{{- $_ := set $sets (print $name "-" .name) . }}
{{- else }}
{{- $unshared = add1 $unshared }}
{{- $_ := set $sets $name (dict "replicas" (empty $.Values.site | ternary $unshared 1)) }}
{{- end }}
{{- end }}
{{- range $setName, $set := $sets }}
{{- with $ }}
{{- $labels := printf "%s\ngodwit/set: %s" (include "godwit.labels" (list . "node")) $setName }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $setName }}
  labels: {{- $labels | nindent 4 }}
  annotations: {{ toJson .Values.annotations }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ $set.replicas }}
  # A node is ready only when it reaches the primary, which may be any pod.
  podManagementPolicy: Parallel
  # A restarted node gets time to catch up before the next node stops.
  minReadySeconds: 15
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (fromYaml $labels) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/config" (include "godwit.configChecksum" .)) .Values.podAnnotations | toJson }}
    spec:
      {{- include "godwit.pod" (list . "node") | nindent 6 }}
      serviceAccountName: {{ .Values.serviceAccount.existingName | default $name }}
      affinity: {{ toJson .Values.affinity }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      containers:
        - name: godwit
          image: {{ include "godwit.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: GODWIT_NODE
              {{- with .Values.site }}
              value: {{ quote . }}
              {{- else }}
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
              {{- end }}
            {{- with $set.catalogPassword }}
            - name: PGPASSWORD
              valueFrom: { secretKeyRef: {{ toJson . }} }
            {{- end }}
          envFrom: {{ toJson .Values.envFrom }}
          ports:
            - { name: api, containerPort: 7070 }
            - { name: nodes, containerPort: 7071 }
            - { name: s3, containerPort: 9000 }
          startupProbe:
            httpGet: { path: /healthz, port: api, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: api, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          # Requests wait through a failover, so a failover must not empty the Service.
          readinessProbe:
            httpGet: { path: /readyz, port: api, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 4
          lifecycle:
            # Keep serving until the Service has stopped sending connections to this pod.
            preStop:
              exec: { command: [sleep, "5"] }
          resources: {{ toJson .Values.resources }}
          securityContext: {{- include "godwit.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/godwit, readOnly: true }
            - { name: secrets, mountPath: /run/godwit/secrets, readOnly: true }
            - { name: tls, mountPath: /run/godwit/tls, readOnly: true }
            - { name: data, mountPath: /var/lib/godwit }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        # godwit rejects secrets with the default mode, 0644.
        - name: secrets
          secret: { secretName: {{ include "godwit.secret" . }}, defaultMode: 0440 }
        - name: tls
          secret: { secretName: {{ include "godwit.tlsSecret" . }}, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates: {{- include "godwit.claim" .Values.persistence | nindent 4 }}
{{- end }}
{{- end }}
