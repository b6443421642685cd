# Run with `promtool test rules alerts.test.yml`. Each alert is checked before and after it fires.
rule_files: [alerts.yml]
tests:
  - name: a server that is down, and one without a writer
    interval: 1m
    input_series:
      - {series: 'up{job="aurora", instance="a"}', values: 1x9 0x9}
      - {series: 'up{job="aurora", instance="b"}', values: 1x19}
      - {series: 'aurora_engine_vdl{job="aurora", instance="a"}', values: 7x9 stale}
      - {series: 'aurora_engine_vdl{job="aurora", instance="b"}', values: 7x9 stale}
    alert_rule_test:
      - {alertname: AuroraServerDown, eval_time: 11m}
      - alertname: AuroraServerDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: aurora, instance: a}
            exp_annotations:
              summary: a is down, or cannot reach its cluster. Read its /health and its log.
      - {alertname: AuroraNoWriter, eval_time: 11m}
      - alertname: AuroraNoWriter
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: aurora, instance: b}
            exp_annotations:
              summary: b has no writer. Its log says what it waits for.
  - name: slow replicas and commits
    interval: 1m
    input_series:
      - {series: 'AuroraReplicaLagMaximum', values: 20x9 15000x19}
      - {series: 'CommitLatency', values: 2x9 250x19}
    alert_rule_test:
      - {alertname: AuroraReplicaLagging, eval_time: 14m}
      - alertname: AuroraReplicaLagging
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A replica is over 10 s behind. Check its CPU and its network.
      - {alertname: AuroraCommitsSlow, eval_time: 19m}
      - alertname: AuroraCommitsSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Commits take over 100 ms on average. Check the storage nodes' disks.
  - name: a certificate that is ten minutes from the warning
    interval: 1m
    input_series:
      - {series: 'aurora_engine_certificate_expiry_timestamp_seconds{certificate="sql"}', values: 1210200x19}
    alert_rule_test:
      - {alertname: AuroraCertificateExpiring, eval_time: 9m}
      - alertname: AuroraCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, certificate: sql}
            exp_annotations:
              summary: The sql certificate expires within 14 days. Rotate it.
  - name: a certificate that is about to expire
    interval: 1m
    input_series:
      - {series: 'aurora_engine_certificate_expiry_timestamp_seconds{certificate="cluster"}', values: 173400x19}
    alert_rule_test:
      - {alertname: AuroraCertificateAboutToExpire, eval_time: 9m}
      - alertname: AuroraCertificateAboutToExpire
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, certificate: cluster}
            exp_annotations:
              summary: The cluster certificate expires within 2 days, or has expired. Rotate it now.
  - name: a node restarts, later it stays away, and then another is lost
    interval: 1m
    input_series:
      - {series: 'aurora_engine_nodes{state="unreachable"}', values: 0 1x2 0x5 1x19}
      - {series: 'aurora_engine_nodes{state="lost"}', values: 0x19 1x9}
      - {series: 'aurora_engine_nodes{state="healthy"}', values: 6 5x2 6x5 5x9 4x9}
    alert_rule_test:
      - {alertname: AuroraNodeUnavailable, eval_time: 3m}
      - alertname: AuroraNodeUnavailable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A storage node is unavailable. Start it, or a spare in its zone.
      - {alertname: AuroraWriteQuorumAtRisk, eval_time: 19m}
      - alertname: AuroraWriteQuorumAtRisk
        eval_time: 21m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: 2 storage nodes are unavailable. Writes stop when three copies of a segment are.
  - name: faults of the data
    interval: 1m
    input_series:
      - {series: 'aurora_engine_possible_data_loss', values: 0x9 1x9}
      - {series: 'aurora_engine_repaired_parts_total', values: 3x9 4x9}
      - {series: 'aurora_engine_repairs_pending', values: 2x70}
    alert_rule_test:
      - {alertname: AuroraPossibleDataLoss, eval_time: 9m}
      - alertname: AuroraPossibleDataLoss
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: A node has commits that a recovery discarded. The status names their folder.
      - {alertname: AuroraCorruptionRepaired, eval_time: 9m}
      - alertname: AuroraCorruptionRepaired
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Corrupt data was repaired from another copy. The events name the node; check its disk.
      - {alertname: AuroraRepairStalled, eval_time: 59m}
      - alertname: AuroraRepairStalled
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Copies have waited for repair for an hour. Read the cluster's events.
  - name: space runs out
    interval: 1m
    input_series:
      - {series: 'BacktrackWindowAlert', values: 0x9 1x9}
      - {series: 'AuroraVolumeBytesLeftTotal', values: 50x9 5x19}
      - {series: 'aurora_engine_volume_bytes', values: 50x9 95x19}
    alert_rule_test:
      - {alertname: AuroraDiskSpaceLow, eval_time: 14m}
      - alertname: AuroraDiskSpaceLow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: A lack of disk space shortens the backtrack window. Free or add space.
      - {alertname: AuroraVolumeAlmostFull, eval_time: 24m}
      - alertname: AuroraVolumeAlmostFull
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The volume has reached 90% of its largest size. Delete data, or split the database.
  - name: a backup is paused
    interval: 1m
    input_series:
      - {series: 'aurora_engine_backup_state{state="paused"}', values: 1x15}
    alert_rule_test:
      - alertname: AuroraBackupNotRunning
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The backup does not upload. The status has its last error.
  - name: a backup fails
    interval: 1m
    input_series:
      - {series: 'aurora_engine_backup_state{state="running"}', values: 1x9 0x29}
      - {series: 'aurora_engine_backup_state{state="failing"}', values: 0x9 1x29}
      - {series: 'aurora_engine_backup_lag_seconds', values: 1x9 60+60x29}
    alert_rule_test:
      - {alertname: AuroraBackupNotRunning, eval_time: 19m}
      - alertname: AuroraBackupNotRunning
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The backup does not upload. The status has its last error.
      - {alertname: AuroraBackupBehind, eval_time: 24m}
      - alertname: AuroraBackupBehind
        eval_time: 31m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The commits of over 15 minutes cannot be restored yet. Check the backup's store and the network.
  - name: a region replica stops following
    interval: 1m
    input_series:
      - {series: AuroraBinlogReplicaLag, values: 0x9 61+60x9}
    alert_rule_test:
      - {alertname: AuroraRegionReplicaBehind, eval_time: 14m}
      - alertname: AuroraRegionReplicaBehind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: This cluster is over a minute behind the one that it follows. The status has the cause.
  - name: the disk of the audit log is full
    interval: 1m
    input_series:
      - {series: 'aurora_engine_server_audit_records_lost_total', values: 0x9 3x9}
    alert_rule_test:
      - {alertname: AuroraAuditRecordsLost, eval_time: 9m}
      - alertname: AuroraAuditRecordsLost
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: The audit log cannot be written, and loses records. The server's log has the reason.
