# Alert rules for godwit, tested by `promtool test rules` with tests/e2e/prometheus/alerts_test.yml.
# Severities: page (act now), ticket (act this week).
# Every node reports the whole group, so the rules about a group drop the labels of the node and of
# the shard, and fire once.
groups:
  - name: godwit
    rules:
      # One lost site raises one page. The other paging rules stay silent about its symptoms.
      - alert: GodwitIncident
        # A failover pages at once, and an outage after two minutes.
        expr: >-
          max without (instance, pod, shard, group, kind, summary, cause, lost, risk, next_step)
          (godwit_incident{kind="failover"} or (godwit_incident and on (site) godwit_incident offset 2m))
        labels: {severity: page}
        annotations:
          summary: >-
            {{ with printf "godwit_incident{site=%q}" $labels.site | query | first -}}
            {{ .Labels.group }}: {{ .Labels.summary }}{{ end }}
          description: >-
            {{ with printf "godwit_incident{site=%q}" $labels.site | query | first -}}
            Cause: {{ .Labels.cause }}. Lost: {{ .Labels.lost }}.{{ with .Labels.risk }} Risk: {{ . }}.{{ end }}{{ end }}
          action: >-
            {{ with printf "godwit_incident{site=%q}" $labels.site | query | first -}}
            {{ or .Labels.next_step "Find out why the former primary failed" }}{{ end }}.
            `godwit status` has the details.
      - alert: GodwitGone
        # Fires for each daemon that is down without an incident, and once if Prometheus knows of no
        # daemon. The label `instance` must be the node's name, as in the config of `godwit init`.
        expr: >-
          (up{job="godwit"} == 0 unless on (instance)
            label_replace(godwit_incident, "instance", "$1", "site", "(.*)"))
          or (godwit_ready == 0 unless on (instance) godwit_incident)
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
        expr: max without (instance, pod, shard) (godwit_problem{severity="problem",symptom=""})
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
        expr: max without (instance, pod, shard, symptom) (godwit_problem{severity="warning"})
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.group }}: {{ $labels.kind }}{{ with $labels.target }} at {{ . }}{{ end }}"
          action: "`godwit status {{ $labels.group }}` shows the cause and the remedy. See also `{{ $labels.kind }}` in docs/reference/problems.md."
          nodes: *reporting_nodes
      # The other rules watch trends and limits, whatever their cause.
      - alert: GodwitLag
        expr: >-
          max without (instance, pod, shard) (godwit_lag_seconds) > 300
          unless on (group, target) godwit_problem{severity="problem",symptom="true"}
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
