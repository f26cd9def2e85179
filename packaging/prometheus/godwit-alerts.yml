# Alert rules for godwit, tested by `promtool test rules` with tests/e2e/prometheus/alerts_test.yml.
# Severities: page (act now), ticket (act this week).
groups:
  - name: godwit
    rules:
      - alert: GodwitGone
        # Fires for each daemon that is down, and once if Prometheus knows of no daemon.
        expr: >-
          up{job="godwit"} == 0 or godwit_ready == 0
          or (absent(godwit_build_info) unless on() up{job="godwit"} == 0)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ with $labels.instance }}{{ . }}: {{ end }}godwit is down or not ready"
          action: >-
            Check `systemctl status godwit` and the log. Acknowledged writes are not lost;
            they are replicated after the next start.
      - alert: GodwitPrimaryUnhealthy
        expr: godwit_primary_health{state="unhealthy"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the primary {{ $labels.store }} is unreachable"
          action: "`godwit status`; `godwit failover --group {{ $labels.group }}` shows what a failover would put at risk."
      - alert: GodwitWritesRefused
        expr: godwit_writes_refused == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: writes are refused"
          action: "`godwit status` shows which disk is full or not writable, or which required target is missing."
      - alert: GodwitCoordinatorFailing
        expr: godwit_coordinator_failing == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: no failover is possible while etcd or the witness fails"
          action: "`godwit status` shows the cause. Writes stop if a daemon is lost too."
      - alert: GodwitOneCopyWritten
        expr: godwit_copies_written == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: only one copy is being written"
          action: "`godwit status` shows which target is missing. Restore or replace it."
      - alert: GodwitTargetBehind
        expr: godwit_target_standing{state="behind"} == 1
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} is behind, and cannot take over automatically"
          action: "`godwit status` shows why the target has not caught up."
      - alert: GodwitMembershipChangeStalled
        expr: godwit_target_standing{state="joining"} == 1 or godwit_target_leaving == 1
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} has been joining or leaving for a day"
          action: "`godwit status` shows the progress. Check that all nodes have the same config."
      - alert: GodwitEtcdMemberFailing
        expr: godwit_etcd_members_failing > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: an etcd member fails"
          action: "`godwit status` names the member. The runbook explains how to replace it."
      - alert: GodwitDamagedObjects
        expr: godwit_damaged_objects > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: objects are damaged, and no store has a good copy"
          action: "`godwit status` names the store, and the log names the objects."
      - alert: GodwitCertificateExpiring
        expr: 0 < godwit_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "the certificate of {{ $labels.setting }} expires within 14 days"
          action: "Renew the certificate, then run `godwit config reload`."
      - alert: GodwitCertificateExpired
        expr: godwit_certificate_expiry_timestamp_seconds <= time()
        labels: {severity: page}
        annotations:
          summary: "the certificate of {{ $labels.setting }} has expired"
          action: "Renew the certificate, then run `godwit config reload`."
      - alert: GodwitClusterSecretWrong
        expr: godwit_secret_unreadable_records > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "the cluster secret does not match the stored access keys, policies or ACLs"
          action: "Add the original secret to `cluster_secret`, then run `godwit config reload`."
      - alert: GodwitClusterSecretDiffers
        expr: godwit_secret_mismatched_nodes > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the nodes have different cluster secrets"
          action: "`godwit status` names the other nodes."
      - alert: GodwitDiskFilling
        expr: godwit_disk_free_bytes / godwit_disk_size_bytes < 0.15
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "less than 15 % of the disk of {{ $labels.path }} is free"
          action: "Free space, or enlarge the disk."
      - alert: GodwitDiskNearlyFull
        expr: godwit_disk_free_bytes / godwit_disk_size_bytes < 0.05
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "less than 5 % of the disk of {{ $labels.path }} is free"
          action: "Free space, or enlarge the disk. Writes fail when the disk is full."
      - alert: GodwitBackgroundWorkFailing
        expr: godwit_background_failing > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: background work keeps failing"
          action: "`godwit status` shows the work and the error."
      - alert: GodwitFailover
        expr: increase(godwit_failovers_total[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the primary was replaced"
          action: >-
            `godwit status --events --group {{ $labels.group }}` lists the writes at risk. Once the old primary
            is back and has caught up, run `godwit switchover --back --group {{ $labels.group }}`.
      - alert: GodwitLag
        expr: godwit_lag_seconds > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit status`, `godwit status --queue {{ $labels.group }}`: is the target unhealthy, paused, or too slow?"
      - alert: GodwitTargetUnhealthy
        expr: godwit_target_health{state="unhealthy"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} is unreachable"
          action: >-
            Writes are queued and delivered when the target is back. A former primary may
            hold writes that no other store has.
      - alert: GodwitTargetFailed
        # GodwitTargetUnhealthy covers unreachable targets.
        expr: >-
          godwit_target_state{state="failed"} == 1
          and ignoring(state) godwit_target_health{state="healthy"} == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} belongs to another group or process and receives no writes"
          action: "`godwit status` shows what was found in the store."
      - alert: GodwitQueueGrows
        expr: godwit_queue_tasks > 1000 and deriv(godwit_queue_tasks[15m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: writes arrive faster than {{ $labels.target }} can replicate ({{ $value }} tasks queued)"
          action: "Use a faster store or network link. If godwit.toml limits the target's `workers`, remove the limit and reload."
      - alert: GodwitDeadLetters
        expr: godwit_dead_letters > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} has {{ $value }} dead letters"
          action: "`godwit review --group {{ $labels.group }} --kind dead_letter --store {{ $labels.target }}` shows the cause; after fixing it, run `godwit review retry --all --group {{ $labels.group }}`."
      - alert: GodwitDiffers
        expr: godwit_differing_objects > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} differs from the primary in {{ $value }} objects"
          action: >-
            These objects bypassed godwit, or the target lost them. They are lost if the primary fails now.
            `godwit jobs repair --group {{ $labels.group }} {{ $labels.target }}` copies them.
      - alert: GodwitExtraObjects
        expr: godwit_extra_objects > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} has {{ $value }} objects that are unknown to the group"
          action: >-
            These objects were written externally and are neither served nor replicated. `godwit status` suggests an action.
      - alert: GodwitConflicts
        expr: godwit_conflicts > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $value }} conflicts need review"
          action: "`godwit review --group {{ $labels.group }} --kind conflict` lists the losing versions; `restore` or `drop` each."
      - alert: GodwitRemovalsHeld
        expr: godwit_removals_held > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: external removals exceeded `max_deletes_per_hour`; {{ $value }} removals need review"
          action: >-
            The other stores still have these objects. `godwit review --group {{ $labels.group }} --kind removal` lists
            them; `restore` puts them back, `drop` removes them everywhere.
      - alert: GodwitSuccessRate
        expr: >-
          rate(godwit_failed_total[15m])
          / (rate(godwit_failed_total[15m]) + rate(godwit_replicated_total[15m])) > 0.001
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $value | humanizePercentage }} of the writes to {{ $labels.target }} fail"
          action: "`godwit review --group {{ $labels.group }} --kind dead_letter --store {{ $labels.target }}` shows the cause."
      - alert: GodwitWritesInDoubt
        expr: godwit_in_doubt_writes > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: the outcome is unknown for {{ $value }} writes"
          action: The outcome is resolved when the primary responds; check the primary with `godwit status`.
