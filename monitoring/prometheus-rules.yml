# Alert rules for Prometheus. They need both scrape jobs of docs/guide/monitoring.md, with any job names.
# A node without a leader reports old states, so the rules about states use only answers that a leader has confirmed.
# runbook_url leads to the manual on a node that can still be scraped. It expects HOST:PORT in the label `instance`.
groups:
  - name: skein
    rules:
      - alert: SkeinNoQuorum
        expr: max by (job) (skein_cluster_quorum) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The cluster has no leader.'
          runbook: /usr/share/doc/skein/runbooks/quorum-lost.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/quorum-lost.html{{ end }}'

      - alert: SkeinAgentDown
        expr: up == 0 and on (job, instance) last_over_time(skein_raft_term[1d]) >= 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The agent at {{ $labels.instance }} cannot be scraped.'
          runbook: /usr/share/doc/skein/runbooks/host-died.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/host-died.html{{ end }}'

      - alert: SkeinNodeUnhealthy
        expr: max by (job, node, condition) (skein_node_condition{condition=~"lost|fenced|ailing|flapping"} and on (job, instance) skein_cluster_quorum == 1) == 1
        labels:
          severity: critical
        annotations:
          summary: 'Node {{ $labels.node }} has the condition {{ $labels.condition }}.'
          runbook: /usr/share/doc/skein/runbooks/host-died.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/host-died.html{{ end }}'

      - alert: SkeinProbeFailing
        expr: max by (job, node, kind) (skein_node_problems and on (job, instance) skein_cluster_quorum == 1) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Node {{ $labels.node }} has a problem of the kind {{ $labels.kind }}.'
          runbook: /usr/share/doc/skein/guide/health-checks.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/guide/health-checks.html{{ end }}'

      # This covers the problems that no other rule reports.
      - alert: SkeinProblem
        expr: max by (job, kind, severity, type, name) (skein_problems{kind!~"node-(lost|fenced|unreachable|degraded|returning)|instance-(down|unknown|paused|disk-full)|replica-(out-of-sync|missing|unreachable)|backup-.*|pool-nearly-full|quorum-lost|start-check-failing|path-failing|host-changed|directory-nearly-full|work-stalled|writes-at-risk|data-directory-restored|service-failing"} or skein_problems{kind=~"backup-.*", type="cluster"}) > 0
        for: 2m
        annotations:
          summary: 'The {{ $labels.type }} {{ $labels.name }} has a problem of the kind {{ $labels.kind }}.'
          runbook: /usr/share/doc/skein/reference/alerts.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/reference/alerts.html{{ end }}'

      - alert: SkeinInstanceDown
        expr: max by (job, name, status) (skein_instance_status{status=~"ERROR_.*|paused"} and on (job, instance) skein_cluster_quorum == 1) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Instance {{ $labels.name }} has the status {{ $labels.status }}.'
          runbook: /usr/share/doc/skein/runbooks/guest-does-not-start.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/guest-does-not-start.html{{ end }}'

      - alert: SkeinMirrorOutOfSync
        expr: min by (job, name) (skein_instance_in_sync and on (job, instance) skein_cluster_quorum == 1) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'A replica of instance {{ $labels.name }} is out of sync.'
          runbook: /usr/share/doc/skein/runbooks/mirror-out-of-sync.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/mirror-out-of-sync.html{{ end }}'

      - alert: SkeinResyncStalled
        expr: max by (job, name) (skein_replica_resync_stalled) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The resync of instance {{ $labels.name }} makes no progress.'
          runbook: /usr/share/doc/skein/runbooks/mirror-out-of-sync.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/mirror-out-of-sync.html{{ end }}'

      - alert: SkeinPoolNearlyFull
        expr: skein_pool_free_bytes / skein_pool_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Pool {{ $labels.pool }} on node {{ $labels.node }} has {{ $value | humanizePercentage }} free.'
          runbook: /usr/share/doc/skein/runbooks/disk-full.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/disk-full.html{{ end }}'

      - alert: SkeinBackupFailed
        expr: max by (job, name, target) (skein_backup_failed) == 1
        labels:
          severity: warning
        annotations:
          summary: 'The last backup of instance {{ $labels.name }} to {{ $labels.target }} has failed.'

      - alert: SkeinBackupOverdue
        expr: max by (job, name) (skein_backup_overdue) == 1
        labels:
          severity: warning
        annotations:
          summary: 'A scheduled backup of instance {{ $labels.name }} is overdue.'

      - alert: SkeinLeaseAtRisk
        expr: skein_lease_stage{stage="ok"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'Node {{ $labels.node }} cannot renew its lease.'
          runbook: /usr/share/doc/skein/runbooks/quorum-lost.md
          runbook_url: '{{ with printf "up{job=%q} == 1" $labels.job | query }}https://{{ sortByLabel "instance" . | first | label "instance" }}/ui/manual/runbooks/quorum-lost.html{{ end }}'

      - alert: SkeinFrequentElections
        expr: max by (job) (changes(skein_raft_term[30m])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'The cluster has had {{ $value }} elections in 30 minutes.'

      - alert: SkeinHostMemoryPressure
        expr: rate(skein_host_pressure_seconds_total{resource="memory"}[5m]) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'Tasks on node {{ $labels.node }} wait for memory {{ $value | humanizePercentage }} of the time.'

      - alert: SkeinGuestCpuSteal
        expr: rate(skein_guest_steal_seconds_total[5m]) / skein_guest_vcpus > 0.2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'Instance {{ $labels.name }} waits for a host CPU {{ $value | humanizePercentage }} of the time.'

      - alert: SkeinCollectorDown
        expr: skein_collector_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'Hypervisor {{ $labels.collector }} on node {{ $labels.node }} does not report its guests.'
