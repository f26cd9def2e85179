# Alert rules for godwit, tested by `promtool test rules` with tests/e2e/prometheus/alerts_test.yml.
# Severities: page (act now), ticket (act this week).
# Every node reports the whole group, so the rules about a group drop the labels of the node and of
# the shard, and fire once.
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
      # These two rules cover all problems and warnings of `godwit status`. Route them by `kind`.
      - alert: GodwitProblem
        expr: max without (instance, pod, shard) (godwit_problem{severity="problem"})
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.kind }}{{ with $labels.target }} at {{ . }}{{ end }}"
          action: "`godwit status {{ $labels.group }}` shows the cause and the remedy. See also `{{ $labels.kind }}` in docs/reference/problems.md."
          # Only the affected node reports some problems, such as an expired certificate.
          nodes: &reporting_nodes >-
            {{ $series := printf "godwit_problem{kind=%q,group=%q,target=%q}" $labels.kind $labels.group $labels.target -}}
            {{ range $i, $node := printf "max by (instance) (%s)" $series | query | sortByLabel "instance" -}}
            {{ if $i }}, {{ end }}{{ $node.Labels.instance }}{{ end }}
      - alert: GodwitWarning
        expr: max without (instance, pod, shard) (godwit_problem{severity="warning"})
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.kind }}{{ with $labels.target }} at {{ . }}{{ end }}"
          action: "`godwit status {{ $labels.group }}` shows the cause and the remedy. See also `{{ $labels.kind }}` in docs/reference/problems.md."
          nodes: *reporting_nodes
      # The other rules watch trends and limits, whatever their cause.
      - alert: GodwitFailover
        expr: max without (instance, pod, shard) (increase(godwit_failovers_total[15m])) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: the primary was replaced"
          action: >-
            `godwit failover --history --group {{ $labels.group }}` shows whether any write is missing.
            Find out why the old primary failed.
            Unless the failback is automatic, finish with `godwit switchover --back --group {{ $labels.group }}`.
      - alert: GodwitLag
        expr: max without (instance, pod, shard) (godwit_lag_seconds) > 300
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.target }} lags by {{ $value | humanizeDuration }}"
          action: "`godwit status`, `godwit status --queue {{ $labels.group }}`: is the target unhealthy, paused, or too slow?"
      - alert: GodwitQueueGrows
        expr: >-
          max without (instance, pod, shard)
          (godwit_queue_tasks > 1000 and deriv(godwit_queue_tasks[15m]) > 0)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: writes arrive faster than {{ $labels.target }} can replicate ({{ $value }} tasks queued)"
          action: "Use a faster store or network link. If godwit.toml limits the target's `workers`, remove the limit and reload."
      - alert: GodwitSuccessRate
        expr: >-
          max without (instance, pod, shard) (
            rate(godwit_failed_total[15m])
            / (rate(godwit_failed_total[15m]) + rate(godwit_replicated_total[15m])) > 0.001)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $value | humanizePercentage }} of the writes to {{ $labels.target }} fail"
          action: "`godwit review --group {{ $labels.group }} --kind dead_letter --store {{ $labels.target }}` shows the cause."
      - alert: GodwitWritesInDoubt
        expr: sum without (instance, pod, shard) (godwit_in_doubt_writes) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: the outcome is unknown for {{ $value }} writes"
          action: The outcome is resolved when the primary responds; check the primary with `godwit status`.
      - alert: GodwitDiskFilling
        expr: godwit_disk_free_bytes / godwit_disk_size_bytes < 0.15
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ with $labels.instance }}{{ . }}: {{ end }}less than 15 % of the disk of {{ $labels.path }} is free"
          action: "Free space, or enlarge the disk."
