# Alerts for Quorate. Load this file with rule_files in prometheus.yml; docs/howto/observe.md has the rest.
# Cluster-wide metrics, which every node exports, are taken from the leader.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoQuorum
        expr: max by (job, cluster) (quorate_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no quorum
          description: No node sees a majority and a leader. Nothing fails over until it is back. See `clusterctl status`.
      - alert: QuorateNodeDown
        expr: quorate_node_up == 0 and on (job, instance) quorate_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} is down
          description: See `clusterctl node show {{ $labels.node }}`.
      - alert: QuorateNotOnline
        expr: quorate_groups_wanted - quorate_groups_online > 0 and on (job, instance) quorate_leader == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} groups of type {{ $labels.type }} are to run and do not"
          description: See `clusterctl vm list` and `clusterctl group list`.
      - alert: QuorateLeaseLost
        expr: quorate_lease_valid == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no lease"
          description: No machine runs there. See `clusterctl events`.
      - alert: QuorateNodedSilent
        expr: quorate_noded_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: noded does not answer on {{ $labels.instance }}
      - alert: QuorateWitnessOffline
        expr: quorate_witness_online == 0 and on (job, instance) quorate_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No node hosts the witness
          description: The next loss can cost the cluster its quorum. See `clusterctl quorum show`.
      - alert: QuorateVolumePaused
        expr: quorate_volume_state{state=~"paused|fenced"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Volume {{ $labels.volume }} is {{ $labels.state }} on {{ $labels.instance }}
      - alert: QuorateVolumeRedirected
        expr: quorate_volume_state{state="redirected"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no path of its own to volume {{ $labels.volume }}"
          description: Its I/O goes through the coordinator. Check cables, switches and the SAN.
      - alert: QuorateVolumeSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, volume, operation, le) (rate(quorate_volume_io_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One in 100 operations ({{ $labels.operation }}) on volume {{ $labels.volume }} takes longer than 0.5 s on {{ $labels.instance }}
      - alert: QuorateVolumeFull
        expr: quorate_volume_free_bytes / quorate_volume_size_bytes < 0.1 and on (job, instance) quorate_leader == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Volume {{ $labels.volume }} has {{ $value | humanizePercentage }} of its space left
      - alert: QuorateCommitsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(quorate_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The database of the cluster is slow on {{ $labels.instance }}
          description: Check the disks of the nodes, and the networks between them.
      - alert: QuorateFailover
        expr: max by (job, cluster) (increase(quorate_failovers_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A node failed, and its machines were started on others
          description: See `clusterctl failover list`.
      - alert: QuorateMoveFailed
        expr: increase(quorate_moves_total{result="failed"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: A live migration from {{ $labels.instance }} failed
          description: See `clusterctl migration list`.
      - alert: QuoratePromiseBroken
        expr: max by (job, cluster, promise) (quorate_promise{state="broken"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The promise {{ $labels.promise }} of the cluster is broken
          description: See `clusterctl status`.
      - alert: QuorateBackupOverdue
        expr: max by (job, cluster, vm) (quorate_backup_overdue) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Machine {{ $labels.vm }} has no recent backup
          description: See `clusterctl backup status` and `clusterctl backup jobs`.
      - alert: QuorateReplicaLate
        expr: max by (job, cluster, vm) (quorate_replica_late) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The replica of machine {{ $labels.vm }} is late
          description: See `clusterctl replica list`.
      - alert: QuorateNodeNotMeasured
        expr: up{job="quorate"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
