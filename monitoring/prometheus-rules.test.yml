# Run it with: promtool test rules monitoring/prometheus-rules.test.yml
# Each test also has series for which its alert must not fire.
rule_files: [prometheus-rules.yml]
tests:
  - name: SkeinNoQuorum
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="a"}', values: '0x60' }
      - { series: 'skein_cluster_quorum{job="other",instance="a"}', values: '0x60' }
      - { series: 'skein_cluster_quorum{job="other",instance="b"}', values: '1x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinNoQuorum
        exp_alerts:
          - exp_labels: { severity: critical, job: s }
            exp_annotations:
              summary: The cluster has no leader.
              runbook: /usr/share/doc/skein/runbooks/quorum-lost.md
              runbook_url: https://host3:5080/ui/manual/runbooks/quorum-lost.html
  - name: SkeinAgentDown
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'up{job="s",instance="a"}', values: '1 1 0x58' }
      - { series: 'skein_raft_term{job="s",instance="a",node="n1"}', values: '1 1 stale' }
      - { series: 'up{job="other",instance="a"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinAgentDown
        exp_alerts:
          - exp_labels: { severity: warning, job: s, instance: a }
            exp_annotations:
              summary: The agent at a cannot be scraped.
              runbook: /usr/share/doc/skein/runbooks/host-died.md
              runbook_url: https://host3:5080/ui/manual/runbooks/host-died.html
  - name: SkeinProbeFailing
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="a"}', values: '1x60' }
      - { series: 'skein_node_problems{job="s",instance="a",node="n2",kind="path-failing"}', values: '1x60' }
      - { series: 'skein_node_problems{job="s",instance="a",node="n1",kind="path-failing"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinProbeFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: s, node: n2, kind: path-failing }
            exp_annotations:
              summary: Node n2 has a problem of the kind path-failing.
              runbook: /usr/share/doc/skein/guide/health-checks.md
              runbook_url: https://host3:5080/ui/manual/guide/health-checks.html
  - name: SkeinProblem
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_problems{job="s",instance="a",kind="disk-missing",severity="critical",type="instance",name="web"}', values: '1x60' }
      - { series: 'skein_problems{job="s",instance="a",kind="node-lost",severity="critical",type="node",name="n2"}', values: '1x60' }
      - { series: 'skein_problems{job="s",instance="a",kind="backup-failed",severity="warning",type="instance",name="web"}', values: '1x60' }
      - { series: 'skein_problems{job="s",instance="a",kind="backup-failed",severity="warning",type="cluster",name="lab"}', values: '1x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinProblem
        exp_alerts:
          - exp_labels: { severity: warning, job: s, kind: backup-failed, type: cluster, name: lab }
            exp_annotations:
              summary: The cluster lab has a problem of the kind backup-failed.
              runbook: /usr/share/doc/skein/reference/alerts.md
              runbook_url: https://host3:5080/ui/manual/reference/alerts.html
          - exp_labels: { severity: critical, job: s, kind: disk-missing, type: instance, name: web }
            exp_annotations:
              summary: The instance web has a problem of the kind disk-missing.
              runbook: /usr/share/doc/skein/reference/alerts.md
              runbook_url: https://host3:5080/ui/manual/reference/alerts.html
  - name: SkeinNodeUnhealthy
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="a"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="b"}', values: '0x60' }
      - { series: 'skein_node_condition{job="s",instance="a",node="n2",condition="lost"}', values: '1x60' }
      - { series: 'skein_node_condition{job="s",instance="a",node="n1",condition="member"}', values: '1x60' }
      - { series: 'skein_node_condition{job="s",instance="b",node="n3",condition="lost"}', values: '1x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinNodeUnhealthy
        exp_alerts:
          - exp_labels: { severity: critical, job: s, node: n2, condition: lost }
            exp_annotations:
              summary: Node n2 has the condition lost.
              runbook: /usr/share/doc/skein/runbooks/host-died.md
              runbook_url: https://host3:5080/ui/manual/runbooks/host-died.html
  - name: SkeinInstanceDown
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="a"}', values: '1x60' }
      - { series: 'skein_instance_status{job="s",instance="a",name="web1",status="ERROR_down"}', values: '1x60' }
      - { series: 'skein_instance_status{job="s",instance="a",name="web2",status="ADMIN_down"}', values: '1x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinInstanceDown
        exp_alerts:
          - exp_labels: { severity: critical, job: s, name: web1, status: ERROR_down }
            exp_annotations:
              summary: Instance web1 has the status ERROR_down.
              runbook: /usr/share/doc/skein/runbooks/guest-does-not-start.md
              runbook_url: https://host3:5080/ui/manual/runbooks/guest-does-not-start.html
  - name: SkeinMirrorOutOfSync
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_cluster_quorum{job="s",instance="a"}', values: '1x60' }
      - { series: 'skein_instance_in_sync{job="s",instance="a",name="web1"}', values: '0x60' }
      - { series: 'skein_instance_in_sync{job="s",instance="a",name="web2"}', values: '1x30 0x30' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinMirrorOutOfSync
        exp_alerts:
          - exp_labels: { severity: warning, job: s, name: web1 }
            exp_annotations:
              summary: A replica of instance web1 is out of sync.
              runbook: /usr/share/doc/skein/runbooks/mirror-out-of-sync.md
              runbook_url: https://host3:5080/ui/manual/runbooks/mirror-out-of-sync.html
  - name: SkeinResyncStalled
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_replica_resync_stalled{job="s",name="web1"}', values: '1x60' }
      - { series: 'skein_replica_resync_stalled{job="s",name="web2"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinResyncStalled
        exp_alerts:
          - exp_labels: { severity: warning, job: s, name: web1 }
            exp_annotations:
              summary: The resync of instance web1 makes no progress.
              runbook: /usr/share/doc/skein/runbooks/mirror-out-of-sync.md
              runbook_url: https://host3:5080/ui/manual/runbooks/mirror-out-of-sync.html
  - name: SkeinPoolNearlyFull
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_pool_free_bytes{job="s",node="n1",pool="vg"}', values: '5x60' }
      - { series: 'skein_pool_size_bytes{job="s",node="n1",pool="vg"}', values: '100x60' }
      - { series: 'skein_pool_free_bytes{job="s",node="n2",pool="vg"}', values: '50x60' }
      - { series: 'skein_pool_size_bytes{job="s",node="n2",pool="vg"}', values: '100x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinPoolNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, job: s, node: n1, pool: vg }
            exp_annotations:
              summary: Pool vg on node n1 has 5% free.
              runbook: /usr/share/doc/skein/runbooks/disk-full.md
              runbook_url: https://host3:5080/ui/manual/runbooks/disk-full.html
  - name: SkeinBackupFailed
    interval: 1m
    input_series:
      - { series: 'skein_backup_failed{job="s",name="web1",target="nas"}', values: '1x60' }
      - { series: 'skein_backup_failed{job="s",name="web2",target="nas"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinBackupFailed
        exp_alerts:
          - exp_labels: { severity: warning, job: s, name: web1, target: nas }
            exp_annotations:
              summary: The last backup of instance web1 to nas has failed.
  - name: SkeinBackupOverdue
    interval: 1m
    input_series:
      - { series: 'skein_backup_overdue{job="s",name="web1"}', values: '1x60' }
      - { series: 'skein_backup_overdue{job="s",name="web2"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinBackupOverdue
        exp_alerts:
          - exp_labels: { severity: warning, job: s, name: web1 }
            exp_annotations:
              summary: A scheduled backup of instance web1 is overdue.
  - name: SkeinLeaseAtRisk
    interval: 1m
    input_series:
      - { series: 'up{job="s",instance="host3:5080"}', values: '1x60' }
      - { series: 'skein_lease_stage{job="s",node="n1",stage="ok"}', values: '0x60' }
      - { series: 'skein_lease_stage{job="s",node="n2",stage="ok"}', values: '1x60' }
      - { series: 'skein_lease_stage{job="s",node="n2",stage="kill"}', values: '0x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinLeaseAtRisk
        exp_alerts:
          - exp_labels: { severity: critical, job: s, node: n1, stage: ok }
            exp_annotations:
              summary: Node n1 cannot renew its lease.
              runbook: /usr/share/doc/skein/runbooks/quorum-lost.md
              runbook_url: https://host3:5080/ui/manual/runbooks/quorum-lost.html
  - name: SkeinFrequentElections
    interval: 1m
    input_series:
      - { series: 'skein_raft_term{job="s"}', values: '1x30 2 3 4 5x20' }
      - { series: 'skein_raft_term{job="other"}', values: '1x30 2x30' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinFrequentElections
        exp_alerts:
          - exp_labels: { severity: warning, job: s }
            exp_annotations:
              summary: The cluster has had 4 elections in 30 minutes.
  - name: SkeinHostMemoryPressure
    interval: 1m
    input_series:
      - { series: 'skein_host_pressure_seconds_total{node="n1",resource="memory"}', values: '0+30x60' }
      - { series: 'skein_host_pressure_seconds_total{node="n2",resource="cpu"}', values: '0+30x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinHostMemoryPressure
        exp_alerts:
          - exp_labels: { severity: warning, node: n1, resource: memory }
            exp_annotations:
              summary: Tasks on node n1 wait for memory 50% of the time.
  - name: SkeinGuestCpuSteal
    interval: 1m
    input_series:
      - { series: 'skein_guest_steal_seconds_total{name="web1"}', values: '0+30x60' }
      - { series: 'skein_guest_vcpus{name="web1"}', values: '2x60' }
      - { series: 'skein_guest_steal_seconds_total{name="web2"}', values: '0+30x60' }
      - { series: 'skein_guest_vcpus{name="web2"}', values: '8x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinGuestCpuSteal
        exp_alerts:
          - exp_labels: { severity: warning, name: web1 }
            exp_annotations:
              summary: Instance web1 waits for a host CPU 25% of the time.
  - name: SkeinCollectorDown
    interval: 1m
    input_series:
      - { series: 'skein_collector_up{node="n1",collector="kvm"}', values: '0x60' }
      - { series: 'skein_collector_up{node="n2",collector="kvm"}', values: '1x60' }
    alert_rule_test:
      - eval_time: 40m
        alertname: SkeinCollectorDown
        exp_alerts:
          - exp_labels: { severity: warning, node: n1, collector: kvm }
            exp_annotations:
              summary: Hypervisor kvm on node n1 does not report its guests.
