# Alert rules for Prometheus. engine/docs/operating/watching.md says what to do about each.
groups:
  - name: assize
    rules:
      - alert: ReplicaQuarantined
        expr: assize_quarantined == 1
      - alert: ResultsDiffer
        expr: assize_divergences_total > 0
      - alert: ReplicaDown
        expr: up == 0 and on (job) group by (job) (present_over_time(assize_replicas[1d]))
        for: 1m
      - alert: ReplicaNotReady
        expr: assize_ready == 0
        for: 5m
      - alert: ReplicaStandsStill
        expr: changes(assize_slot{mark="published"}[30s]) == 0 and on (job) max by (job) (changes(assize_slot{mark="published"}[30s])) > 0
        for: 30s
      - alert: NobodyLeads
        expr: sum by (job) (assize_leads) == 0
        for: 30s
      - alert: ManyElections
        expr: changes(assize_ballot_round[10m]) > 5
      - alert: OutcomesWaitForCopies
        expr: min_over_time(assize_shard_outcomes_held[1m]) > 0 and on (instance, shard) rate(assize_shard_copies_matched_total[1m]) == 0
      - alert: LogFillsUp
        expr: assize_log_used_bytes / assize_log_max_bytes > 0.8
        for: 5m
      - alert: CheckpointsFail
        expr: increase(assize_checkpoints_failed_total[1h]) > 0
      - alert: BadBlock
        expr: increase(assize_scrub_bad_blocks_total[1d]) > 0 or increase(assize_repaired_records_total[1d]) > 0
      - alert: RecordStaysDamaged
        expr: assize_damaged_records > 0
        for: 1m
      - alert: TimersOverdue
        expr: assize_shard_timers_overdue_seconds > 30
      - alert: CallsParked
        expr: assize_shard_calls_parked > 0
      - alert: FailedEventsWait
        expr: assize_shard_failed_events > 0
      - alert: KeysFillUp
        expr: assize_shard_live_keys / assize_shard_keys_capacity > 0.8
      - alert: EntitiesFillUp
        expr: assize_shard_entities / (assize_shard_entities_capacity < 2147483646) > 0.8
      - alert: EventsNotTaken
        expr: rate(assize_shard_events_total{status=~"full|fault|invalid"}[5m]) > 0
        for: 5m
      - alert: EventsToldBusy
        expr: rate(assize_busy_events_total[5m]) > 0
      - alert: StreamTimeAhead
        expr: max(assize_stream_time_seconds) - time() > 2
        for: 1m
      - alert: OpenFiles
        expr: process_open_fds / process_max_fds > 0.8
      - alert: KafkaStopped
        expr: assize_kafka_up == 0 or assize_kafka_stopped == 1
        for: 1m
      - alert: KafkaBadRecords
        expr: rate(assize_kafka_bad_total[5m]) > 0
      - alert: CertificateExpires
        expr: assize_certificate_alarm_timestamp_seconds < time()
      - alert: AccessFilesWrong
        expr: count by (job) (count by (job, hash) (assize_access_list)) > 1 or assize_access_files_unusable > 0
        for: 1m
      - alert: AuditLosesLines
        expr: increase(assize_audit_lost_total[5m]) > 0
      - alert: BackupBehind
        expr: assize_backup_up == 0 or assize_backup_behind_seconds > 15
        for: 1m
      - alert: BackupLacksBase
        expr: assize_backup_lacks_base == 1
        for: 1h
      - alert: BackupUnproven
        expr: time() - assize_backup_proven_timestamp_seconds > 3600 and assize_backup_lacks_base == 0 and assize_backup_restorable_slot > 0
        for: 1h
