# promtool test rules quorate.test.yml
rule_files: [quorate.rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      # s2 is lost in the third minute, and s1, which leads, knows it.
      - {series: 'quorate_leader{job="quorate", instance="s1"}', values: '1x20'}
      - {series: 'quorate_leader{job="quorate", instance="s2"}', values: '0 0 0 _x17'}
      - {series: 'quorate_node_up{job="quorate", instance="s1", node="s2"}', values: '1 1 1 0x17'}
      - {series: 'quorate_node_up{job="quorate", instance="s2", node="s1"}', values: '1 1 1 0x17'}
      - {series: 'quorate_failovers_total{job="quorate", instance="s1"}', values: '4 4 4 5x17'}
      - {series: 'quorate_groups_wanted{job="quorate", instance="s1", type="vm"}', values: '7x20'}
      - {series: 'quorate_groups_online{job="quorate", instance="s1", type="vm"}', values: '7 7 7 4 7x16'}
    alert_rule_test:
      - {eval_time: 2m, alertname: QuorateNodeDown}
      - eval_time: 5m
        alertname: QuorateNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate, instance: s1, node: s2}
            exp_annotations: {summary: Node s2 is down, description: See `clusterctl node show s2`.}
      - eval_time: 5m
        alertname: QuorateFailover
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate}
            exp_annotations:
              summary: A node failed, and its machines were started on others
              description: See `clusterctl failover list`.
      - {eval_time: 10m, alertname: QuorateNotOnline}
  - interval: 1m
    input_series:
      - {series: 'quorate_quorum{job="quorate", instance="s1"}', values: '1 0x9'}
      - {series: 'quorate_quorum{job="quorate", instance="s2"}', values: '1 1 0x8'}
    alert_rule_test:
      - {eval_time: 1m, alertname: QuorateNoQuorum}
      - eval_time: 5m
        alertname: QuorateNoQuorum
        exp_alerts:
          - exp_labels: {severity: critical, job: quorate}
            exp_annotations:
              summary: The cluster has no quorum
              description: No node sees a majority and a leader. Nothing fails over until it is back. See `clusterctl status`.
  - interval: 5m
    input_series: # the VM migrates, and its new node reports the same
      - {series: 'quorate_backup_overdue{job="quorate", instance="s1", vm="sql"}', values: '0 1 1 stale'}
      - {series: 'quorate_backup_overdue{job="quorate", instance="s2", vm="sql"}', values: '_ _ _ 1 1 1'}
    alert_rule_test:
      - {eval_time: 15m, alertname: QuorateBackupOverdue}
      - eval_time: 25m
        alertname: QuorateBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, vm: sql}
            exp_annotations:
              summary: Machine sql has no recent backup
              description: See `clusterctl backup status` and `clusterctl backup jobs`.
  - interval: 1m
    input_series: # all nodes report the same, and there is one alert
      - {series: 'quorate_replica_late{job="quorate", instance="s1", vm="sql", role="primary"}', values: '0 1 1 1 0'}
      - {series: 'quorate_replica_late{job="quorate", instance="s2", vm="sql", role="primary"}', values: '0 1 1 1 0'}
    alert_rule_test:
      - {eval_time: 1m, alertname: QuorateReplicaLate}
      - eval_time: 3m
        alertname: QuorateReplicaLate
        exp_alerts:
          - exp_labels: {severity: warning, job: quorate, vm: sql}
            exp_annotations:
              summary: The replica of machine sql is late
              description: See `clusterctl replica list`.
      - {eval_time: 4m, alertname: QuorateReplicaLate}
