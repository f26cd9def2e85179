# Tests when each alert fires and when it stays silent. Run with `promtool test rules`.
rule_files: [../../../packaging/prometheus/godwit-alerts.yml]
evaluation_interval: 1m
tests:
  - name: a daemon that is gone, or not ready
    interval: 1m
    input_series:
      - {series: 'godwit_build_info{version="1"}', values: '1x10 _x20'}
      - {series: 'godwit_ready', values: '1x10 _x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: GodwitGone, exp_alerts: []}
      - eval_time: 25m
        alertname: GodwitGone
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: godwit is down or not ready
              action: "Check `systemctl status godwit` and the log. Acknowledged writes are not lost; they are replicated after the next start."
  - name: one daemon of two that is gone
    interval: 1m
    input_series:
      - {series: 'up{job="godwit",instance="one"}', values: '1x30'}
      - {series: 'up{job="godwit",instance="two"}', values: '1x10 0x20'}
      - {series: 'godwit_build_info{instance="one"}', values: '1x30'}
      - {series: 'godwit_build_info{instance="two"}', values: '1x10 _x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: GodwitGone, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitGone
        exp_alerts:
          - exp_labels: {severity: page, job: godwit, instance: two}
            exp_annotations:
              summary: "two: godwit is down or not ready"
              action: "Check `systemctl status godwit` and the log. Acknowledged writes are not lost; they are replicated after the next start."
  - name: the only daemon is gone, which rings once
    interval: 1m
    input_series:
      - {series: 'up{job="godwit",instance="one"}', values: '1x10 0x20'}
      - {series: 'godwit_build_info{instance="one"}', values: '1x10 _x20'}
    alert_rule_test:
      - eval_time: 25m
        alertname: GodwitGone
        exp_alerts:
          - exp_labels: {severity: page, job: godwit, instance: one}
            exp_annotations:
              summary: "one: godwit is down or not ready"
              action: "Check `systemctl status godwit` and the log. Acknowledged writes are not lost; they are replicated after the next start."
  - name: a lag above five minutes, not one below
    interval: 1m
    input_series:
      - {series: 'godwit_build_info', values: '1x60'}
      - {series: 'godwit_lag_seconds{group="g",target="b",region="b",instance="a"}', values: '0+30x20'}
      - {series: 'godwit_lag_seconds{group="g",target="b",region="b",instance="b"}', values: '0+30x20'}
      - {series: 'godwit_lag_seconds{group="g",target="c",region="c"}', values: '299x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitLag, exp_alerts: []}
      - eval_time: 13m
        alertname: GodwitLag
        exp_alerts:
          - exp_labels: {severity: page, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: b lags by 6m 30s"
              action: "`godwit status`, `godwit status --queue g`: is the target unhealthy, paused, or too slow?"
      - {eval_time: 13m, alertname: GodwitGone, exp_alerts: []}
  - name: a queue that grows, not one that is long and shrinks
    interval: 1m
    input_series:
      - {series: 'godwit_queue_tasks{group="g",target="b",region="b",instance="a"}', values: '0+100x60'}
      - {series: 'godwit_queue_tasks{group="g",target="b",region="b",instance="b"}', values: '0+100x60'}
      - {series: 'godwit_queue_tasks{group="g",target="c",region="c"}', values: '9000-100x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: GodwitQueueGrows, exp_alerts: []}
      - eval_time: 40m
        alertname: GodwitQueueGrows
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: writes arrive faster than b can replicate (4000 tasks queued)"
              action: "Use a faster store or network link. If godwit.toml limits the target's `workers`, remove the limit and reload."
  - name: failed writes lower the success rate
    interval: 1m
    input_series:
      - {series: 'godwit_failed_total{group="g",target="b",region="b"}', values: '0x10 0+1x30'}
      - {series: 'godwit_replicated_total{group="g",target="b",region="b"}', values: '0+99x40'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitSuccessRate, exp_alerts: []}
      - eval_time: 40m
        alertname: GodwitSuccessRate
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: 1% of the writes to b fail"
              action: "`godwit review --group g --kind dead_letter --store b` shows the cause."
  - name: a lost site raises one page, which carries the incident's record
    interval: 1m
    input_series:
      - {series: 'up{job="godwit",instance="a"}', values: '1x9 0x40'}
      - {series: 'up{job="godwit",instance="b"}', values: '1x50'}
      - series: 'godwit_incident{instance="b",site="a",group="g",kind="failover",summary="the primary failed over from a to b",cause="refused",lost="nothing",risk="one copy",next_step="start a"}'
        values: '_x10 1x40'
      - series: 'godwit_incident{instance="b",site="a",group="h",kind="outage",summary="a is unavailable"}'
        values: '_x20 1x30'
      - {series: 'godwit_problem{instance="b",kind="target_unhealthy",severity="problem",group="g",target="a",symptom="true"}', values: '_x10 1x40'}
      - {series: 'godwit_problem{instance="b",kind="one_copy_written",severity="problem",group="g",symptom="true"}', values: '_x10 1x40'}
      - {series: 'godwit_lag_seconds{instance="b",group="g",target="a"}', values: '0x10 0+60x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{severity="page"})
        eval_time: 40m
        exp_samples: [{labels: '{alertname="GodwitIncident"}', value: 1}]
    alert_rule_test:
      - {eval_time: 9m, alertname: GodwitIncident, exp_alerts: []}
      - eval_time: 10m
        alertname: GodwitIncident
        exp_alerts:
          - exp_labels: {severity: page, site: a}
            exp_annotations:
              summary: "g: the primary failed over from a to b"
              description: "Cause: refused. Lost: nothing. Risk: one copy."
              action: "start a. `godwit status` has the details."
  - name: an outage pages only if it lasts
    interval: 1m
    input_series:
      - {series: 'godwit_incident{site="brief",kind="outage"}', values: '_x10 1 1 stale'}
      - {series: 'godwit_incident{site="long",kind="outage"}', values: '_x10 1x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="GodwitIncident"}', eval_time: 11m, exp_samples: []}
      - expr: count by (site) (ALERTS{alertname="GodwitIncident"})
        eval_time: 13m
        exp_samples: [{labels: '{site="long"}', value: 1}]
  - name: writes stay in doubt
    interval: 1m
    input_series:
      - {series: 'godwit_in_doubt_writes{group="g",instance="a"}', values: '0x5 1x40'}
      - {series: 'godwit_in_doubt_writes{group="g",instance="b"}', values: '0x5 1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: GodwitWritesInDoubt
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: "g: the outcome is unknown for 2 writes"
              action: "The outcome is resolved when the primary responds; check the primary with `godwit status`."
  - name: a disk fills up
    interval: 1m
    input_series:
      - {series: 'godwit_disk_free_bytes{path="/srv/a",instance="a"}', values: '50x40 10x40 4x10'}
      - {series: 'godwit_disk_size_bytes{path="/srv/a",instance="a"}', values: '100x100'}
    alert_rule_test:
      - {eval_time: 40m, alertname: GodwitDiskFilling, exp_alerts: []}
      - eval_time: 80m
        alertname: GodwitDiskFilling
        exp_alerts:
          - exp_labels: {severity: ticket, path: /srv/a, instance: a}
            exp_annotations:
              summary: "a: less than 15 % of the disk of /srv/a is free"
              action: "Free space, or enlarge the disk."
  - name: a lasting problem pages once for all nodes and shards, a warning opens a ticket, and advice is silent
    interval: 1m
    input_series:
      - {series: 'godwit_problem{kind="full",severity="problem",group="g",target="b",shard="0",instance="a"}', values: '1x10 stale'}
      - {series: 'godwit_problem{kind="full",severity="problem",group="g",target="b",shard="1",instance="b"}', values: '1x10 stale'}
      - {series: 'godwit_problem{kind="failover_paused",severity="warning",group="g",instance="b"}', values: '1x40'}
      - {series: 'godwit_problem{kind="primary_moved",severity="advice",group="g"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 1m, alertname: GodwitProblem, exp_alerts: []}
      - eval_time: 3m
        alertname: GodwitProblem
        exp_alerts:
          - exp_labels: {severity: page, kind: full, group: g, target: b}
            exp_annotations:
              summary: "g: full at b"
              nodes: a, b
              action: "`godwit status g` shows the cause and the remedy. See also `full` in docs/reference/problems.md."
      - {eval_time: 12m, alertname: GodwitProblem, exp_alerts: []}
      - {eval_time: 20m, alertname: GodwitWarning, exp_alerts: []}
      - eval_time: 35m
        alertname: GodwitWarning
        exp_alerts:
          - exp_labels: {severity: ticket, kind: failover_paused, group: g}
            exp_annotations:
              summary: "g: failover_paused"
              nodes: b
              action: "`godwit status g` shows the cause and the remedy. See also `failover_paused` in docs/reference/problems.md."
