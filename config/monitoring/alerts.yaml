# config/monitoring/alerts.yaml: what somebody has to know of a cluster, cause by cause.
#
# What follows from a cause that is told already is not told again: while a node is down, replicas lag behind.
# alerts.test.yaml has their timing (promtool test rules).
groups:
  - name: millrace
    rules:
      - alert: NodeDown
        expr: up{job="millrace"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          fix: "Run systemctl status millrace on that host, or millrace doctor from another host."

      - alert: NoActiveController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount{job="millrace"}) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No active controller: topics cannot be changed, and failed partition leaders are not replaced"
          fix: "Start a majority of the controllers. Check them: millrace quorum status"

      - alert: PartitionsOffline
        expr: sum(kafka_controller_kafkacontroller_offlinepartitionscount{job="millrace"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline: clients cannot produce to them or consume from them"
          fix: "Start the brokers that hold their replicas. Find them: millrace doctor"

      - alert: WritesRefused
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount{job="millrace"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are below min.insync.replicas and reject acks=all writes"
          fix: "Start the brokers that are down, or wait for replicas to catch up. Find them: millrace doctor"

      - alert: ReplicasBehind
        expr: |
          sum(kafka_server_replicamanager_underreplicatedpartitions{job="millrace"}) > 0
            unless on() (up{job="millrace"} == 0)
            unless on() (millrace_reassigning_partitions{job="millrace"} > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated although all nodes are up"
          fix: "Look for a broker with a slow disk or network. Use millrace top and millrace doctor."

      - alert: RecordsLost
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} won an unclean leader election: records may be lost"
          fix: "Find the partitions and offsets in the broker's log. To prevent this, set unclean.leader.election.enable=false."

      - alert: DiskFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="millrace"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} offline log directories"
          fix: "Replace the failed disk and restart the node. Find the directory: millrace broker describe ID"

      - alert: DiskNearlyFull
        expr: millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of {{ $labels.path }} is free"
          fix: "Shorten retention, or move replicas off the broker: millrace rebalance-rackaware --away-from ID"

      - alert: TablePaused
        expr: max by (topic) (millrace_table_paused{job="millrace"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The table of {{ $labels.topic }} is paused, so retention deletes nothing new"
          fix: "See the cause: millrace table status {{ $labels.topic }}"

      - alert: TableDiffers
        expr: max by (topic) (millrace_table_differences{job="millrace"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The table of {{ $labels.topic }} may differ from its source"
          fix: "See the cause: millrace table status {{ $labels.topic }}"

      - alert: TableBehind
        expr: >-
          max by (topic) (millrace_table_lag_seconds{job="millrace"})
          > clamp_min(10 * max by (topic) (millrace_table_commit_interval_seconds{job="millrace"}), 10)
          unless max by (topic) (millrace_table_paused{job="millrace"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The table of {{ $labels.topic }} is more than ten commit intervals behind"
          fix: "Check the store's speed and table.threads: millrace table status {{ $labels.topic }}"

      - alert: MirrorTopicFailed
        expr: max by (mirror) (millrace_mirror_topics{job="millrace", state="failed"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The mirror {{ $labels.mirror }} no longer copies {{ $value }} of its topics"
          fix: "See the cause: millrace mirror status {{ $labels.mirror }}"

      - alert: MirrorBehind
        expr: max by (mirror) (millrace_mirror_lag_seconds{job="millrace"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A failover of the mirror {{ $labels.mirror }} would lose more than five minutes of records"
          fix: "Check the source and the network: millrace mirror status {{ $labels.mirror }}"

      # The count is a stored gauge. It falls with a resync, and moves to another instance with the mirror's work.
      - alert: MirrorSkipsRecords
        expr: >-
          max by (mirror, topic) (millrace_mirror_skipped_records{job="millrace"})
          > min by (mirror, topic) (min_over_time(millrace_mirror_skipped_records{job="millrace"}[1h]))
        labels: {severity: critical}
        annotations:
          summary: "The source deleted records of {{ $labels.topic }} before the mirror {{ $labels.mirror }} copied them"
          fix: "Raise the source's retention, or the mirror's speed: millrace mirror status {{ $labels.mirror }}"

      - alert: MirrorHasWarnings
        expr: max by (mirror) (millrace_mirror_warnings{job="millrace"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The mirror {{ $labels.mirror }} may lack ACLs, configs or group offsets of its source"
          fix: "Read its warnings: millrace mirror status {{ $labels.mirror }}"

      - alert: TierUploadsStalled
        expr: >-
          max by (topic) (millrace_tier_upload_wait_seconds{job="millrace", reason!~"none|copy-lag|copy-disabled"}) > 600
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Closed segments of {{ $labels.topic }} are not uploaded, so they stay on disk"
          fix: "See the cause: millrace tier status {{ $labels.topic }}"

      - alert: TierReadsFail
        expr: sum by (topic) (rate(kafka_server_brokertopicmetrics_remotefetcherrors_total{job="millrace"}[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Consumers cannot read remote records of {{ $labels.topic }}"
          fix: "See the brokers' logs. Check the store with millrace tier check, and its objects with millrace tier verify."

      - alert: TierSegmentsMissing
        expr: millrace_tier_missing_segments{job="millrace"} > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The store has lost remote segments of partitions that {{ $labels.instance }} leads"
          fix: "See their offsets: millrace tier status"

      - alert: TierDeletionsFail
        expr: sum by (topic) (rate(kafka_server_brokertopicmetrics_remotedeleteerrors_total{job="millrace"}[10m])) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Remote segments of {{ $labels.topic }} cannot be deleted"
          fix: "See the cause: millrace tier status"

      - alert: TierSegmentsWithoutTopic
        expr: millrace_tier_sweep_segments{job="millrace"} > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has remote segments of a missing topic, which may be its only copy"
          fix: "See whether the topic is lost, and when they are deleted: millrace tier status"

      - alert: TierMetadataNotRead
        expr: millrace_tier_catalogs_not_ready{job="millrace"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read __remote_log_metadata, so it serves no remote records"
          fix: "See the cause: millrace doctor"

      - alert: TierBackupsFail
        expr: rate(millrace_tier_backup_errors_total{job="millrace"}[10m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot back up metadata, group offsets or schemas to the object store"
          fix: "See the broker's log, and check the store: millrace tier check -c FILE"

      - alert: BalancerBlocked
        expr: millrace_balancer_state{job="millrace", state="blocked"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The balancer on {{ $labels.instance }} has work, but cannot start a plan"
          fix: "See the cause: millrace balancer status"

      - alert: BalancerNotRunning
        expr: sum(millrace_balancer_responsible{job="millrace"}) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The balancer is on, but no broker runs it"
          fix: "See the cause: millrace balancer status"

      - alert: MaintenanceNotEnded
        expr: max(millrace_balancer_maintenance_brokers{job="millrace"}) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "A broker is in maintenance, so a lost broker is not replaced"
          fix: "When the work is done, end the maintenance. List the brokers: millrace maintenance status"

      - alert: BalancerPaused
        expr: millrace_balancer_state{job="millrace", state="paused"} == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The balancer is paused, so a lost broker is not replaced"
          fix: "Resume it: millrace balancer resume"

      - alert: GroupBehind
        expr: millrace_consumergroup_behind_seconds{job="millrace"} > 600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Consumer group {{ $labels.consumergroup }} lags by {{ $value | humanizeDuration }}"
          fix: "Check the group's consumers: millrace group describe {{ $labels.consumergroup }} --members"

      - alert: ShareGroupBehind
        expr: millrace_sharegroup_behind_seconds{job="millrace"} > 600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} lags by {{ $value | humanizeDuration }}"
          fix: "Check the group's consumers: millrace group describe {{ $labels.group }} --members"

      - alert: DeadLettersLost
        expr: increase(millrace_share_dead_letter_failures_total{job="millrace"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} discarded records that it could not write to a dead-letter topic"
          fix: "See the broker's log, and check the group's errors.deadletterqueue.topic.name."

      - alert: DeadLettersBlocked
        expr: sum by (group) (millrace_sharegroup_blocked_dead_letters{job="millrace"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Share group {{ $labels.group }} cannot write its dead letters"
          fix: "See the reason: millrace doctor"

      - alert: NodeBusy
        expr: kafka_network_socketserver_networkprocessoravgidle_percent{job="millrace"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The request threads of {{ $labels.instance }} are idle only {{ $value | humanizePercentage }} of the time"
          fix: "Increase the shards setting, or add brokers. Compare the brokers' load: millrace top"

      - alert: FilesNearlyGone
        expr: process_open_fds{job="millrace"} / process_max_fds{job="millrace"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptor limit"
          fix: "Raise LimitNOFILE in the systemd unit and restart the node."

      - alert: SeriesDropped
        expr: millrace_metrics_dropped_series{job="millrace"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} omits {{ $value }} metric series: sums over partitions are too low"
          fix: "Reduce the partitions or client metrics on this node. Node-level series are not affected."

      # In the last quarter of its life, and at most 14 days before its end. A root stays at this level after
      # its end: Millrace and Java go on trusting it, but clients built on OpenSSL do not.
      - alert: CertificateExpiresSoon
        expr: |
          (millrace_tls_certificate_not_after_seconds{job="millrace"} - time())
            < clamp_max((millrace_tls_certificate_not_after_seconds{job="millrace"}
                          - millrace_tls_certificate_not_before_seconds{job="millrace"}) / 4, 14 * 86400)
            unless (millrace_tls_certificate_not_after_seconds{job="millrace", role!="root"} < time())
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the {{ $labels.role }} certificate of listener {{ $labels.listener }} is due for renewal"
          fix: "Replace the key store or trust store file. No restart is needed. See the subject and expiry date: millrace doctor"

      - alert: CertificateExpired
        expr: millrace_tls_certificate_not_after_seconds{job="millrace", role!="root"} < time()
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the {{ $labels.role }} certificate of listener {{ $labels.listener }} has expired"
          fix: "Replace the file at ssl.keystore.location. No restart is needed."

      - alert: CertificateNotReloaded
        expr: millrace_tls_reload_failed{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot load the new key store or trust store of listener {{ $labels.listener }}"
          fix: "Find the cause in the node's log, or run millrace doctor"

      - alert: ReplicaDamaged
        expr: millrace_log_damaged_replicas{job="millrace"} > 0 or increase(millrace_log_repairs_total{job="millrace"}[1h]) > 0
          or millrace_log_scrub_read_errors_total{job="millrace"} > 0 or millrace_journal_damaged_total{job="millrace"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged replica"
          fix: "Check the disk. See the repair: millrace log status"

      - alert: RecordsUnavailable
        expr: millrace_log_unrepairable_replicas{job="millrace"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} lacks records that no reachable replica gives"
          fix: "See the offsets and the choices: millrace log status"

      - alert: OffsetsUnconfirmed
        expr: millrace_log_unconfirmed_replicas{job="millrace"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} may skip lost records or serve deleted ones"
          fix: "See the offsets and the choices: millrace log status"

      - alert: CommittedRecordsSetAside
        expr: increase(millrace_log_committed_truncations_total{job="millrace"}[1h]) > 0
          or (millrace_log_committed_truncations_total{job="millrace"} > 0
              unless millrace_log_committed_truncations_total{job="millrace"} offset 1h > 0)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has truncated committed records"
          fix: "Save the files before they expire. List them: millrace log status"

      - alert: ScrubOverdue
        expr: millrace_log_scrub_age_seconds{job="millrace"} > 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not checked all its logs for 30 days"
          fix: "Raise log.scrub.bytes.per.second"
