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
  # The machine a is lost with its primary, its daemon and its etcd member. Later, all daemons of
  # another database fail.
  - interval: 10s
    input_series:
      - {series: 'up{job="godwit-pg",instance="a"}', values: '1x5 0x74'}
      - {series: 'up{job="godwit-pg",instance="x"}', values: '1x30 0x49'}
      - {series: 'up{job="godwit-pg",instance="y"}', values: '1x30 0x49'}
      - {series: 'godwit_postgres_cluster_info{cluster="shop",system_id="8",instance="y"}', values: '1x30 stale'}
      - {series: 'godwit_postgres_cluster_info{cluster="orders",system_id="7",instance="a"}', values: '1x5 stale'}
      - {series: 'godwit_postgres_cluster_info{cluster="shop",system_id="8",instance="x"}', values: '1x30 stale'}
      - {series: 'godwit_postgres_writable{cluster="orders",instance="b"}', values: '1x5 0x2 1x70'}
      - {series: 'godwit_postgres_server_healthy{cluster="orders",server="a:5432",instance="b"}', values: '1x5 0x74'}
      - {series: 'godwit_postgres_lag_seconds{cluster="orders",server="a:5432",instance="b"}', values: '0+10x79'}
      - {series: 'godwit_postgres_problem{cluster="orders",kind="etcd_member",symptom="true"}', values: '_x6 1x74'}
      - {series: 'godwit_postgres_problem{cluster="orders",kind="server_unhealthy",target="a:5432",symptom="true"}', values: '_x6 1x74'}
      - series: 'godwit_postgres_incident{cluster="orders",system_id="7",instance="b",id="3",state="open",kind="outage",lossless="false",summary="the cluster lost its primary, a",cause="a died.",lost="Unknown.",risk="2 copies remain.",next_step="Start a."}'
        values: '_x6 60x2 stale'
      - series: 'godwit_postgres_incident{cluster="orders",system_id="7",instance="b",id="3",state="open",kind="failover",lossless="true",summary="the primary moved from a to b",cause="a died.",lost="Nothing.",risk="2 copies remain.",next_step="Start a."}'
        values: '_x9 60x70'
      - series: 'godwit_postgres_incident{cluster="orders",system_id="7",instance="c",id="3",state="open",kind="outage",lossless="false",summary="the cluster lost its primary, a",cause="a died.",lost="Unknown.",risk="2 copies remain.",next_step="Start a."}'
        values: '_x6 60x2 stale'
      - series: 'godwit_postgres_incident{cluster="orders",system_id="7",instance="c",id="3",state="open",kind="failover",lossless="true",summary="the primary moved from a to b",cause="a died.",lost="Nothing.",risk="2 copies remain.",next_step="Start a."}'
        values: '_x9 60x70'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples: [{labels: '{alertname="GodwitPostgresIncident"}', value: 1}]
      - expr: count by (cluster) (ALERTS{alertname="GodwitPostgresDaemonGone",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{labels: '{cluster="shop"}', value: 1}]
    alert_rule_test:
      - eval_time: 3m
        alertname: GodwitPostgresIncident
        exp_alerts:
          - exp_labels: {severity: page, cluster: orders, id: "3"}
            exp_annotations:
              summary: "orders: incident 3: the primary moved from a to b"
              description: "When: 1970-01-01 00:01:00 +0000 UTC. Cause: a died. Lost: Nothing. Risk: 2 copies remain."
              action: Start a.
  # A standby cluster accepts no writes, a standby may reboot, and a closed incident pages only if
  # it may have lost commits.
  - interval: 1m
    input_series:
      - {series: 'godwit_postgres_build_info', values: '1x9'}
      - {series: 'godwit_postgres_writable{cluster="dr"}', values: '0x9'}
      - {series: 'godwit_postgres_standby_cluster{cluster="dr"}', values: '1x9'}
      - {series: 'godwit_postgres_incident{cluster="dr",id="1",state="open",kind="standby_lost",lossless="true"}', values: '0x9'}
      - {series: 'godwit_postgres_incident{cluster="orders",id="1",state="closed",kind="failover",lossless="true"}', values: '0x9'}
      - {series: 'godwit_postgres_incident{cluster="orders",id="2",state="closed",kind="failover",lossless="false"}', values: '0x9'}
      - {series: 'godwit_postgres_slot_retained_bytes{cluster="orders",server="a:5432",slot="cdc"}', values: '6e9x9'}
      - {series: 'godwit_postgres_problem{cluster="orders",kind="etcd_member"}', values: '1x9'}
      - {series: 'godwit_postgres_problem{cluster="orders",kind="server_unhealthy",target="a:5432"}', values: '1x9'}
      - {series: 'godwit_postgres_server_healthy{cluster="orders",server="a:5432"}', values: '0x9'}
    promql_expr_test:
      - expr: count by (alertname, cluster, id) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="GodwitPostgresIncident",cluster="orders",id="2"}', value: 1}]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="GodwitPostgresIncident"}', value: 2}
          - {labels: '{alertname="GodwitPostgresSlotRetainsWal"}', value: 1}
          - {labels: '{alertname="GodwitPostgresEtcdMemberFailing"}', value: 1}
          - {labels: '{alertname="GodwitPostgresServerUnhealthy"}', value: 1}
