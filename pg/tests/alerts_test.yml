# Tests when each alert fires and when it stays silent. Run with `promtool test rules`.
rule_files: [../packaging/prometheus/godwit-pg-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 10s
    input_series:
      - {series: 'godwit_postgres_writable{cluster="orders",instance="a"}', values: '1x12 0x60'}
      - {series: 'godwit_postgres_writable{cluster="orders",instance="b"}', values: '1x12 0x60'}
      - {series: 'godwit_postgres_lag_seconds{cluster="orders",server="b:5432"}', values: '0x12 90x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: GodwitPostgresWithoutLeader, exp_alerts: []}
      - eval_time: 4m
        alertname: GodwitPostgresWithoutLeader
        exp_alerts:
          - exp_labels: {severity: page, cluster: orders}
            exp_annotations:
              summary: "orders: no PostgreSQL server accepts writes"
              action: "`godwit-pg status`; `patronictl list` shows why Patroni has not promoted a standby."
      - eval_time: 5m
        alertname: GodwitPostgresLag
        exp_alerts:
          - exp_labels: {severity: ticket, cluster: orders, server: "b:5432"}
            exp_annotations:
              summary: "orders: b:5432 lags by 1m 30s"
              action: "`godwit-pg doctor`: check for a long-running query or a slow network."
