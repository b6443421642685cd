# Alert rules for `aurora-engine serve --http-port`, scraped as the job "aurora". See docs/how-to/deploy.md.
groups:
  - name: aurora-availability
    rules:
      - alert: AuroraServerDown
        expr: up{job="aurora"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is down, or cannot reach its cluster. Read its /health and its log."
      - alert: AuroraNoWriter
        # Only a server that reaches a writer has the cluster's metrics.
        expr: up{job="aurora"} == 1 unless aurora_engine_vdl
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no writer. Its log says what it waits for."
      - alert: AuroraReplicaLagging
        expr: AuroraReplicaLagMaximum > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A replica is over 10 s behind. Check its CPU and its network.
      - alert: AuroraRegionReplicaBehind
        expr: AuroraBinlogReplicaLag > 60
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: This cluster is over a minute behind the one that it follows. The status has the cause.
      - alert: AuroraCommitsSlow
        expr: CommitLatency > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Commits take over 100 ms on average. Check the storage nodes' disks.
      - alert: AuroraCertificateExpiring
        expr: aurora_engine_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate expires within 14 days. Rotate it."
      - alert: AuroraCertificateAboutToExpire
        expr: aurora_engine_certificate_expiry_timestamp_seconds - time() < 2 * 86400
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.certificate }} certificate expires within 2 days, or has expired. Rotate it now."

  - name: aurora-storage
    rules:
      - alert: AuroraPossibleDataLoss
        expr: aurora_engine_possible_data_loss > 0
        labels: {severity: critical}
        annotations:
          summary: A node has commits that a recovery discarded. The status names their folder.
      - alert: AuroraNodeUnavailable
        # The restart of one node ends well within this time.
        expr: sum without (state) (aurora_engine_nodes{state=~"lost|unresponsive|unreachable"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A storage node is unavailable. Start it, or a spare in its zone.
      - alert: AuroraWriteQuorumAtRisk
        expr: sum without (state) (aurora_engine_nodes{state=~"lost|unresponsive|unreachable"}) >= 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} storage nodes are unavailable. Writes stop when three copies of a segment are."
      - alert: AuroraRepairStalled
        expr: aurora_engine_repairs_pending > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Copies have waited for repair for an hour. Read the cluster's events.
      - alert: AuroraCorruptionRepaired
        expr: increase(aurora_engine_repaired_parts_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: Corrupt data was repaired from another copy. The events name the node; check its disk.
      - alert: AuroraDiskSpaceLow
        expr: BacktrackWindowAlert == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A lack of disk space shortens the backtrack window. Free or add space.
      - alert: AuroraVolumeAlmostFull
        expr: AuroraVolumeBytesLeftTotal / (AuroraVolumeBytesLeftTotal + aurora_engine_volume_bytes) < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The volume has reached 90% of its largest size. Delete data, or split the database.

  - name: aurora-backup
    rules:
      - alert: AuroraBackupNotRunning
        expr: sum without (state) (aurora_engine_backup_state{state=~"failing|refused|paused|stopped"}) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The backup does not upload. The status has its last error.
      - alert: AuroraBackupBehind
        expr: aurora_engine_backup_lag_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The commits of over 15 minutes cannot be restored yet. Check the backup's store and the network.

  - name: aurora-audit
    rules:
      - alert: AuroraAuditRecordsLost
        expr: increase(aurora_engine_server_audit_records_lost_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The audit log cannot be written, and loses records. The server's log has the reason.
