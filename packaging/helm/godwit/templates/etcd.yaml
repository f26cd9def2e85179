{{- if include "godwit.runsEtcd" . }}
{{- $name := print (include "godwit.name" .) "-etcd" }}
{{- $labels := include "godwit.labels" (list . "etcd") }}
{{- $host := printf "$(POD_NAME).%s.%s" $name (include "godwit.domain" .) }}
{{- $members := list }}
{{- range $i, $member := include "godwit.etcdHosts" . | splitList "," }}
{{- $members = append $members (printf "%s-%d=https://%s:2380" $name $i $member) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ len $members }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "godwit.pod" (list . "etcd") | nindent 6 }}
      affinity: {{ toJson .Values.etcd.affinity }}
      containers:
        - name: etcd
          image: {{ .Values.etcd.image }}
          command:
            - etcd
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/etcd/data
            - --auto-compaction-retention=1h
            - --initial-cluster={{ join "," $members }}
            - --advertise-client-urls=https://{{ $host }}:2379
            - --initial-advertise-peer-urls=https://{{ $host }}:2380
            - --listen-client-urls=https://0.0.0.0:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- range list "" "peer-" }}
            - --{{ . }}client-cert-auth
            - --{{ . }}trusted-ca-file=/run/godwit/tls/ca.crt
            - --{{ . }}cert-file=/run/godwit/tls/tls.crt
            - --{{ . }}key-file=/run/godwit/tls/tls.key
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          readinessProbe:
            httpGet: { path: /health, port: metrics, scheme: HTTP }
            timeoutSeconds: 5
          resources: {{ toJson .Values.etcd.resources }}
          securityContext: {{- include "godwit.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - { name: tls, mountPath: /run/godwit/tls, readOnly: true }
            - { name: data, mountPath: /var/lib/etcd }
      volumes:
        - name: tls
          secret: { secretName: {{ include "godwit.tlsSecret" . }}, defaultMode: 0440 }
  volumeClaimTemplates: {{- include "godwit.claim" .Values.etcd.persistence | nindent 4 }}
{{- end }}
