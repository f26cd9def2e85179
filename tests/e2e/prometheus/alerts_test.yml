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
      - {series: 'godwit_lag_seconds{group="g",target="b",region="b"}', values: '0+30x20'}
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
      - {series: 'godwit_queue_tasks{group="g",target="b",region="b"}', values: '0+100x60'}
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
  - name: dead letters, and the success rate that they spoil
    interval: 1m
    input_series:
      - {series: 'godwit_dead_letters{group="g",target="b",region="b"}', values: '0x10 5x30'}
      - {series: 'godwit_failed_total{group="g",target="b",region="b"}', values: '0x10 0+1x30'}
      - {series: 'godwit_replicated_total{group="g",target="b",region="b"}', values: '0+99x40'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitDeadLetters, exp_alerts: []}
      - {eval_time: 10m, alertname: GodwitSuccessRate, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitDeadLetters
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: b has 5 dead letters"
              action: "`godwit review --group g --kind dead_letter --store b` shows the cause; after fixing it, run `godwit review retry --all --group g`."
      - eval_time: 40m
        alertname: GodwitSuccessRate
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: 1% of the writes to b fail"
              action: "`godwit review --group g --kind dead_letter --store b` shows the cause."
  - name: what a comparison has found, until it is mended
    interval: 1m
    input_series:
      - {series: 'godwit_differing_objects{group="g",target="b",region="b"}', values: '0x10 202x20 0x20'}
      - {series: 'godwit_extra_objects{group="g",target="b",region="b"}', values: '0x40'}
      - {series: 'godwit_differing_objects{group="g",target="c",region="c"}', values: '0x40'}
      - {series: 'godwit_extra_objects{group="g",target="c",region="c"}', values: '0x10 7x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitDiffers, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitDiffers
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b}
            exp_annotations:
              summary: "g: b differs from the primary in 202 objects"
              action: "These objects bypassed godwit, or the target lost them. They are lost if the primary fails now. `godwit jobs repair --group g b` copies them."
      - {eval_time: 40m, alertname: GodwitDiffers, exp_alerts: []}
      - eval_time: 40m
        alertname: GodwitExtraObjects
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: c, region: c}
            exp_annotations:
              summary: "g: c has 7 objects that are unknown to the group"
              action: "These objects were written externally and are neither served nor replicated. `godwit status` suggests an action."
  - name: conflicts, which are no dead letters
    interval: 1m
    input_series:
      - {series: 'godwit_dead_letters{group="g",target="b",region="b"}', values: '0x40'}
      - {series: 'godwit_conflicts{group="g"}', values: '0x10 2x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: GodwitDeadLetters, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitConflicts
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: "g: 2 conflicts need review"
              action: "`godwit review --group g --kind conflict` lists the losing versions; `restore` or `drop` each."
  - name: removals that are held back, until somebody has decided
    interval: 1m
    input_series:
      - {series: 'godwit_removals_held{group="g"}', values: '0x10 4000x10 0x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitRemovalsHeld, exp_alerts: []}
      - eval_time: 13m
        alertname: GodwitRemovalsHeld
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: external removals exceeded `max_deletes_per_hour`; 4000 removals need review"
              action: "The other stores still have these objects. `godwit review --group g --kind removal` lists them; `restore` puts them back, `drop` removes them everywhere."
      - {eval_time: 25m, alertname: GodwitRemovalsHeld, exp_alerts: []}
  - name: a target that belongs to others, and one that does not answer
    interval: 1m
    input_series:
      - {series: 'godwit_target_state{group="g",target="b",region="b",state="failed"}', values: '0x5 1x40'}
      - {series: 'godwit_target_health{group="g",target="b",region="b",state="healthy"}', values: '1x45'}
      - {series: 'godwit_target_state{group="g",target="old",region="c",state="failed"}', values: '0x5 1x40'}
      - {series: 'godwit_target_health{group="g",target="old",region="c",state="healthy"}', values: '1x6 0x40'}
      - {series: 'godwit_target_health{group="g",target="old",region="c",state="unhealthy"}', values: '0x6 1x40'}
    alert_rule_test:
      - {eval_time: 7m, alertname: GodwitTargetFailed, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitTargetFailed
        exp_alerts:
          - exp_labels: {severity: page, group: g, target: b, region: b, state: failed}
            exp_annotations:
              summary: "g: b belongs to another group or process and receives no writes"
              action: "`godwit status` shows what was found in the store."
      - eval_time: 20m
        alertname: GodwitTargetUnhealthy
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: old, region: c, state: unhealthy}
            exp_annotations:
              summary: "g: old is unreachable"
              action: "Writes are queued and delivered when the target is back. A former primary may hold writes that no other store has."
  - name: writes that are refused
    interval: 1m
    input_series:
      - {series: 'godwit_writes_refused{group="g"}', values: '0x5 1x5 0x5'}
    alert_rule_test:
      - {eval_time: 5m, alertname: GodwitWritesRefused, exp_alerts: []}
      - eval_time: 8m
        alertname: GodwitWritesRefused
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: writes are refused"
              action: "`godwit status` shows which disk is full or not writable, or which required target is missing."
      - {eval_time: 12m, alertname: GodwitWritesRefused, exp_alerts: []}
  - name: a failover, which rings for a quarter of an hour
    interval: 1m
    input_series:
      - {series: 'godwit_failovers_total{group="g"}', values: '0x10 1x40'}
      - {series: 'godwit_primary_health{group="g",store="a",state="unhealthy"}', values: '0x5 1x5 0x40'}
      - {series: 'godwit_target_health{group="g",target="b",region="b",state="unhealthy"}', values: '0x5 1x40'}
      - {series: 'godwit_target_state{group="g",target="b",region="b",state="failed"}', values: '0x5 1x40'}
      - {series: 'godwit_target_health{group="g",target="b",region="b",state="healthy"}', values: '1x5 0x40'}
      - {series: 'godwit_in_doubt_writes{group="g"}', values: '0x5 2x40'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GodwitFailover, exp_alerts: []}
      - eval_time: 12m
        alertname: GodwitFailover
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: the primary was replaced"
              action: "`godwit status --events --group g` lists the writes at risk. Once the old primary is back and has caught up, run `godwit switchover --back --group g`."
      - {eval_time: 40m, alertname: GodwitFailover, exp_alerts: []}
      - eval_time: 8m
        alertname: GodwitPrimaryUnhealthy
        exp_alerts:
          - exp_labels: {severity: page, group: g, store: a, state: unhealthy}
            exp_annotations:
              summary: "g: the primary a is unreachable"
              action: "`godwit status`; `godwit failover --group g` shows what a failover would put at risk."
      - {eval_time: 9m, alertname: GodwitTargetUnhealthy, exp_alerts: []}
      - eval_time: 12m
        alertname: GodwitTargetUnhealthy
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, region: b, state: unhealthy}
            exp_annotations:
              summary: "g: b is unreachable"
              action: "Writes are queued and delivered when the target is back. A former primary may hold writes that no other store has."
      - {eval_time: 20m, alertname: GodwitTargetFailed, exp_alerts: []}
      - eval_time: 20m
        alertname: GodwitWritesInDoubt
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: "g: the outcome is unknown for 2 writes"
              action: "The outcome is resolved when the primary responds; check the primary with `godwit status`."
  - name: an etcd member and background work fail for longer than a restart takes
    interval: 1m
    input_series:
      - {series: 'godwit_etcd_members_failing{group="g"}', values: '0 1x20'}
      - {series: 'godwit_damaged_objects{group="g"}', values: '0 1x20'}
      - {series: 'godwit_background_failing{group="g"}', values: '0 2x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: GodwitEtcdMemberFailing, exp_alerts: []}
      - {eval_time: 5m, alertname: GodwitBackgroundWorkFailing, exp_alerts: []}
      - eval_time: 15m
        alertname: GodwitEtcdMemberFailing
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: "g: an etcd member fails"
              action: "`godwit status` names the member. The runbook explains how to replace it."
      - eval_time: 15m
        alertname: GodwitDamagedObjects
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: objects are damaged, and no store has a good copy"
              action: "`godwit status` names the store, and the log names the objects."
      - eval_time: 15m
        alertname: GodwitBackgroundWorkFailing
        exp_alerts:
          - exp_labels: {severity: ticket, group: g}
            exp_annotations:
              summary: "g: background work keeps failing"
              action: "`godwit status` shows the work and the error."
  - name: targets stay outside the in-sync set
    interval: 5m
    input_series:
      - {series: 'godwit_copies_written{group="g"}', values: '2 1x10'}
      - {series: 'godwit_target_standing{group="g",target="b",state="behind"}', values: '0 1x10'}
      - {series: 'godwit_target_leaving{group="g",target="c"}', values: '1x300'}
    alert_rule_test:
      - {eval_time: 6m, alertname: GodwitOneCopyWritten, exp_alerts: []}
      - {eval_time: 15m, alertname: GodwitTargetBehind, exp_alerts: []}
      - eval_time: 15m
        alertname: GodwitOneCopyWritten
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: only one copy is being written"
              action: "`godwit status` shows which target is missing. Restore or replace it."
      - eval_time: 40m
        alertname: GodwitTargetBehind
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: b, state: behind}
            exp_annotations:
              summary: "g: b is behind, and cannot take over automatically"
              action: "`godwit status` shows why the target has not caught up."
      - eval_time: 1d10m
        alertname: GodwitMembershipChangeStalled
        exp_alerts:
          - exp_labels: {severity: ticket, group: g, target: c}
            exp_annotations:
              summary: "g: c has been joining or leaving for a day"
              action: "`godwit status` shows the progress. Check that all nodes have the same config."
  - name: etcd fails for longer than it takes to replace its leader
    interval: 1m
    input_series:
      - {series: 'godwit_build_info', values: '1x15'}
      - {series: 'godwit_coordinator_failing{group="g"}', values: '0 1 0 0 1x10'}
    alert_rule_test:
      - {eval_time: 3m, alertname: GodwitCoordinatorFailing, exp_alerts: []}
      - eval_time: 8m
        alertname: GodwitCoordinatorFailing
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: no failover is possible while etcd or the witness fails"
              action: "`godwit status` shows the cause. Writes stop if a daemon is lost too."
  - name: a certificate expires after two hours, and another after a year
    interval: 1m
    input_series:
      - {series: 'godwit_certificate_expiry_timestamp_seconds{setting="s3.certificate_file"}', values: '7200x130'}
      - {series: 'godwit_certificate_expiry_timestamp_seconds{setting="node.ca_file"}', values: '31536000x130'}
    alert_rule_test:
      - {eval_time: 125m, alertname: GodwitCertificateExpiring, exp_alerts: []}
      - eval_time: 90m
        alertname: GodwitCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: ticket, setting: s3.certificate_file}
            exp_annotations:
              summary: "the certificate of s3.certificate_file expires within 14 days"
              action: "Renew the certificate, then run `godwit config reload`."
      - {eval_time: 90m, alertname: GodwitCertificateExpired, exp_alerts: []}
      - eval_time: 125m
        alertname: GodwitCertificateExpired
        exp_alerts:
          - exp_labels: {severity: page, setting: s3.certificate_file}
            exp_annotations:
              summary: "the certificate of s3.certificate_file has expired"
              action: "Renew the certificate, then run `godwit config reload`."
  - name: a node gets a wrong cluster secret
    interval: 1m
    input_series:
      - {series: 'godwit_secret_unreadable_records', values: '0x5 3x10'}
      - {series: 'godwit_secret_mismatched_nodes{group="g"}', values: '0x5 1x10'}
    alert_rule_test:
      - {eval_time: 5m, alertname: GodwitClusterSecretWrong, exp_alerts: []}
      - eval_time: 10m
        alertname: GodwitClusterSecretWrong
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "the cluster secret does not match the stored access keys, policies or ACLs"
              action: "Add the original secret to `cluster_secret`, then run `godwit config reload`."
      - {eval_time: 5m, alertname: GodwitClusterSecretDiffers, exp_alerts: []}
      - eval_time: 10m
        alertname: GodwitClusterSecretDiffers
        exp_alerts:
          - exp_labels: {severity: page, group: g}
            exp_annotations:
              summary: "g: the nodes have different cluster secrets"
              action: "`godwit status` names the other nodes."
  - name: a disk fills up
    interval: 1m
    input_series:
      - {series: 'godwit_disk_free_bytes{path="/srv/a"}', values: '50x40 10x40 4x10'}
      - {series: 'godwit_disk_size_bytes{path="/srv/a"}', values: '100x100'}
    alert_rule_test:
      - {eval_time: 40m, alertname: GodwitDiskFilling, exp_alerts: []}
      - eval_time: 80m
        alertname: GodwitDiskFilling
        exp_alerts:
          - exp_labels: {severity: ticket, path: /srv/a}
            exp_annotations:
              summary: "less than 15 % of the disk of /srv/a is free"
              action: "Free space, or enlarge the disk."
      - {eval_time: 80m, alertname: GodwitDiskNearlyFull, exp_alerts: []}
      - eval_time: 90m
        alertname: GodwitDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: page, path: /srv/a}
            exp_annotations:
              summary: "less than 5 % of the disk of /srv/a is free"
              action: "Free space, or enlarge the disk. Writes fail when the disk is full."
