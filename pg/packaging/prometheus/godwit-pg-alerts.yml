# Alert rules for godwit-pg, tested by `promtool test rules` with pg/tests/alerts_test.yml.
# Severities: page (act now), ticket (act this week).
# An incident pages once. The other rules stay silent about its symptoms.
groups:
  - name: godwit-pg
    rules:
      - alert: GodwitPostgresIncident
        # The value is the time at which the incident began. A failure pages after 30 seconds, or
        # when it is over if commits may be lost. A missing standby gets five minutes to return.
        expr: >-
          min by (cluster, id) (
            godwit_postgres_incident{state="open", kind!~"standby_lost|switchover|demotion"} < time() - 30
            or godwit_postgres_incident{state="open"} < time() - 300
            or godwit_postgres_incident{lossless="false", kind=~"failover|switchover|restart"}
              < time() - 30)
        labels: {severity: page}
        annotations:
          # The texts are not labels of the alert, because a changed label would page again.
          summary: >-
            {{ $labels.cluster }}: incident {{ $labels.id }}:
            {{ range printf "topk(1, godwit_postgres_incident{cluster=%q, id=%q})" $labels.cluster $labels.id | query }}{{ .Labels.summary }}{{ end }}
          description: >-
            {{ range printf "topk(1, godwit_postgres_incident{cluster=%q, id=%q})" $labels.cluster $labels.id | query }}When:
            {{ .Value | humanizeTimestamp }}. Cause: {{ .Labels.cause }} Lost: {{ .Labels.lost }}
            Risk: {{ .Labels.risk }}{{ end }}
          action: >-
            {{ range printf "topk(1, godwit_postgres_incident{cluster=%q, id=%q})" $labels.cluster $labels.id | query }}{{ .Labels.next_step }}{{ end }}
      - alert: GodwitPostgresDaemonGone
        # Fires once per cluster, unless its database has an open incident in any region. Also
        # fires for each daemon that has never served a cluster, and if Prometheus knows of none.
        expr: >-
          count by (cluster) (last_over_time(godwit_postgres_cluster_info[7d])
            and on(instance) (up{job="godwit-pg"} == 0 or godwit_postgres_ready == 0)
            unless on(system_id) godwit_postgres_incident{state="open"})
          or ((up{job="godwit-pg"} == 0 or godwit_postgres_ready == 0)
            unless on(instance) last_over_time(godwit_postgres_cluster_info[7d]))
          or (absent(godwit_postgres_build_info) unless on() up{job="godwit-pg"} == 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ with $labels.instance }}{{ . }}: {{ end }}godwit-pg is down or not ready{{ with $labels.cluster }} on {{ $value }} of the machines of {{ . }}{{ end }}"
          action: Check `systemctl status godwit-pg` and the log.
      - alert: GodwitPostgresWithoutLeader
        expr: >-
          max by (cluster) (godwit_postgres_writable) == 0
          unless on(cluster) (godwit_postgres_standby_cluster == 1
            or godwit_postgres_incident{state="open", kind="outage"})
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no PostgreSQL server accepts writes"
          action: "`godwit-pg status`; `patronictl list` shows why Patroni has not promoted a standby."
      - alert: GodwitPostgresNotServed
        expr: godwit_postgres_served == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: the proxy on {{ $labels.instance }} is not listening"
          action: "`godwit-pg daemon doctor` on that machine shows why the port cannot be opened."
      - alert: GodwitPostgresServerUnhealthy
        expr: >-
          max by (cluster, server) (godwit_postgres_server_healthy) == 0
          and on(cluster, server) label_replace(
            godwit_postgres_problem{kind="server_unhealthy", symptom=""}, "server", "$1", "target", "(.*)")
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.server }} is unhealthy"
          action: "`godwit-pg status` shows the reason."
      - alert: GodwitPostgresLag
        expr: >-
          max by (cluster, server) (godwit_postgres_lag_seconds) > 60
          unless on(cluster) godwit_postgres_incident{state="open"}
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.server }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit-pg doctor`: check for a long-running query or a slow network."
      - alert: GodwitPostgresSlotRetainsWal
        # Half of the max_slot_wal_keep_size that godwit-pg setup chooses.
        expr: max by (cluster, server, slot) (godwit_postgres_slot_retained_bytes) > 5 * 2^30
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: the slot {{ $labels.slot }} on {{ $labels.server }} retains {{ $value | humanize1024 }}B of WAL"
          action: "Restore the slot's consumer, or drop the slot. `godwit-pg doctor` shows the commands."
      - alert: GodwitPostgresEtcdMemberFailing
        expr: max by (cluster) (godwit_postgres_problem{kind="etcd_member", symptom=""})
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: an etcd member is unreachable or full"
          action: "`godwit-pg doctor` with the cluster's name shows the member and the remedy."
