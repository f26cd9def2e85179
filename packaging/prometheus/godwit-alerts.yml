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
          summary: "{{ with $labels.instance }}{{ . }}: {{ end }}godwit does not serve"
          action: >-
            `systemctl status godwit` and its log say why. Nothing that was acknowledged is lost; it
            is delivered after the next start.
      - alert: GodwitPrimaryUnhealthy
        expr: godwit_primary_health{state="unhealthy"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the primary {{ $labels.store }} does not answer"
          action: "`godwit status`; `godwit failover --group {{ $labels.group }}` shows what a failover would put at risk."
      - alert: GodwitWritesRefused
        expr: godwit_writes_refused == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: writes are refused"
          action: "`godwit status` says where: a disk is full, or may not be written to."
      - alert: GodwitEtcdFailing
        expr: godwit_etcd_failing == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: no failover is possible while etcd fails"
          action: "`godwit status` says why. Writes stop if a daemon is lost too."
      - alert: GodwitFailover
        expr: increase(godwit_failovers_total[15m]) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the primary was replaced"
          action: >-
            `godwit events --group {{ $labels.group }}` names the writes at risk. Once the old primary
            is back and has caught up, `godwit failback --group {{ $labels.group }}`.
      - alert: GodwitLag
        expr: godwit_lag_seconds > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit lag`, `godwit queue {{ $labels.group }}`: is the target unhealthy, paused, or too slow?"
      - alert: GodwitTargetUnhealthy
        expr: godwit_target_health{state="unhealthy"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} does not answer"
          action: >-
            Its writes wait, and are delivered when it is back. A former primary may have
            writes that nobody else has.
      - alert: GodwitTargetFailed
        # GodwitTargetUnhealthy covers unreachable targets.
        expr: >-
          godwit_target_state{state="failed"} == 1
          and ignoring(state) godwit_target_health{state="healthy"} == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} answers, but belongs to another group or process, and gets nothing"
          action: "`godwit status` says what was found there."
      - alert: GodwitQueueGrows
        expr: godwit_queue_tasks > 1000 and deriv(godwit_queue_tasks[15m]) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: more is written than {{ $labels.target }} gets ({{ $value }} tasks wait)"
          action: "More `workers` of the target (godwit.toml, then reload), or a faster way there."
      - alert: GodwitDeadLetters
        expr: godwit_dead_letters > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} will not get {{ $value }} writes unless somebody acts"
          action: "`godwit review --group {{ $labels.group }} --kind dead_letter --store {{ $labels.target }}` says why; once that is mended, `godwit review retry --all --group {{ $labels.group }}`."
      - alert: GodwitDiffers
        expr: godwit_differing_objects > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} differs from the primary in {{ $value }} objects"
          action: >-
            They did not go through godwit, or the store has lost them; if the primary is lost now, so are they.
            `godwit jobs repair --group {{ $labels.group }} {{ $labels.target }}` delivers them.
      - alert: GodwitExtraObjects
        expr: godwit_extra_objects > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} has {{ $value }} objects that the group does not have"
          action: >-
            Others have put them there; nobody reads them, and they go nowhere. `godwit status` says what helps.
      - alert: GodwitConflicts
        expr: godwit_conflicts > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $value }} conflicts wait for a person"
          action: "`godwit review --group {{ $labels.group }} --kind conflict` lists the versions that have lost; `restore` or `drop` each."
      - alert: GodwitRemovalsHeld
        expr: godwit_removals_held > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: others have removed more than `most_removals`; {{ $value }} removals wait for a person"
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
          summary: "{{ $labels.group }}: of the writes to {{ $labels.target }} {{ $value | humanizePercentage }} fail"
          action: "`godwit review --group {{ $labels.group }} --kind dead_letter --store {{ $labels.target }}` says why."
      - alert: GodwitWritesInDoubt
        expr: godwit_in_doubt_writes > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: nobody knows what became of {{ $value }} writes"
          action: That is found out when the primary answers; `godwit status` says whether it does.
      - alert: GodwitPostgresWithoutLeader
        expr: max by (cluster) (godwit_postgres_writable) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no PostgreSQL server takes writes"
          action: "`godwit pg status`; `patronictl list` says what holds Patroni up."
      - alert: GodwitPostgresLag
        expr: max by (cluster, server) (godwit_postgres_lag_seconds) > 60
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.server }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit pg doctor`: is a long query in the way, or the network?"
