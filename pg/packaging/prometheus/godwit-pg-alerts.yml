# Alert rules for godwit-pg, tested by `promtool test rules` with pg/tests/alerts_test.yml.
# Severities: page (act now), ticket (act this week).
groups:
  - name: godwit-pg
    rules:
      - alert: GodwitPostgresDaemonGone
        # Fires for each daemon that is down, and once if Prometheus knows of no daemon.
        expr: >-
          up{job="godwit-pg"} == 0 or godwit_postgres_ready == 0
          or (absent(godwit_postgres_build_info) unless on() up{job="godwit-pg"} == 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ with $labels.instance }}{{ . }}: {{ end }}godwit-pg is down or not ready"
          action: Check `systemctl status godwit-pg` and the log.
      - alert: GodwitPostgresWithoutLeader
        expr: max by (cluster) (godwit_postgres_writable) == 0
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
        expr: max by (cluster, server) (godwit_postgres_server_healthy) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.server }} is unhealthy"
          action: "`godwit-pg status` shows the reason."
      - alert: GodwitPostgresLag
        expr: max by (cluster, server) (godwit_postgres_lag_seconds) > 60
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.server }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit-pg doctor`: check for a long-running query or a slow network."
      - alert: GodwitPostgresEtcdMemberFailing
        expr: max by (cluster) (godwit_postgres_etcd_members_failing) > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: an etcd member is unreachable or full"
          action: "`godwit-pg doctor` with the cluster's name shows the member and the remedy."
