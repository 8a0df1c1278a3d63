# config/monitoring/alerts.test.yaml: when alerts fire, and when they hold their tongue.
#
#   promtool test rules config/monitoring/alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a node that is killed is one alert, although its replicas are missing everywhere
    interval: 30s
    input_series:
      - {series: 'up{job="millrace", instance="a"}', values: "1x30"}
      - {series: 'up{job="millrace", instance="b"}', values: "1 1 0x28"}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="millrace", instance="a"}', values: "0 0 12x28"}
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="millrace", instance="a"}', values: "1x30"}
    alert_rule_test:
      - {eval_time: 90s, alertname: NodeDown}
      - eval_time: 2m
        alertname: NodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: b}
            exp_annotations:
              summary: "b is not responding"
              fix: "Run systemctl status millrace on that host, or millrace doctor from another host."
      - {eval_time: 14m, alertname: ReplicasBehind}
      - {eval_time: 14m, alertname: NoActiveController}

  - name: replicas that fall behind while all nodes answer are worth a word after ten minutes, moves are not
    interval: 30s
    input_series:
      - {series: 'up{job="millrace", instance="a"}', values: "1x100"}
      - {series: 'kafka_server_replicamanager_underreplicatedpartitions{job="millrace", instance="a"}', values: "3x100"}
      - {series: 'millrace_reassigning_partitions{job="millrace", instance="a"}', values: "5x30 0x70"}
    alert_rule_test:
      - {eval_time: 15m, alertname: ReplicasBehind}
      - {eval_time: 25m, alertname: ReplicasBehind}
      - eval_time: 26m
        alertname: ReplicasBehind
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "3 partitions are under-replicated although all nodes are up"
              fix: "Look for a broker with a slow disk or network. Use millrace top and millrace doctor."

  - name: an election without a controller for a moment is none
    interval: 15s
    input_series:
      - {series: 'kafka_controller_kafkacontroller_activecontrollercount{job="millrace", instance="a"}', values: "1 0 0 1 0x20"}
    alert_rule_test:
      - {eval_time: 45s, alertname: NoActiveController}
      - eval_time: 2m
        alertname: NoActiveController
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No active controller: topics cannot be changed, and failed partition leaders are not replaced"
              fix: "Start a majority of the controllers. Check them: millrace quorum status"

  - name: an unclean election is told at once, and for ten minutes
    interval: 30s
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace", instance="a"}'
        values: "0 0 0 1x60"
    alert_rule_test:
      - {eval_time: 1m, alertname: RecordsLost}
      - eval_time: 2m
        alertname: RecordsLost
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a}
            exp_annotations:
              summary: "a won an unclean leader election: records may be lost"
              fix: "Find the partitions and offsets in the broker's log. To prevent this, set unclean.leader.election.enable=false."
      - {eval_time: 15m, alertname: RecordsLost}

  - name: a group that reads late for a while catches up by itself
    interval: 1m
    input_series:
      - series: 'millrace_consumergroup_behind_seconds{job="millrace", instance="a", consumergroup="g"}'
        values: "700x5 10x5 700x12"
    alert_rule_test:
      - {eval_time: 12m, alertname: GroupBehind}
      - eval_time: 22m
        alertname: GroupBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, consumergroup: g}
            exp_annotations:
              summary: "Consumer group g lags by 11m 40s"
              fix: "Check the group's consumers: millrace group describe g --members"

  - name: a share group lags and loses dead letters
    interval: 1m
    input_series:
      - {series: 'millrace_sharegroup_behind_seconds{job="millrace", instance="a", group="g"}', values: "700x30"}
      - {series: 'millrace_share_dead_letter_failures_total{job="millrace", instance="a"}', values: "0x5 3x25"}
      - {series: 'millrace_sharegroup_blocked_dead_letters{job="millrace", instance="a", group="g"}', values: "2x30"}
    alert_rule_test:
      - {eval_time: 4m, alertname: DeadLettersBlocked}
      - eval_time: 6m
        alertname: DeadLettersBlocked
        exp_alerts:
          - exp_labels: {severity: warning, group: g}
            exp_annotations:
              summary: "Share group g cannot write its dead letters"
              fix: "See the reason: millrace doctor"
      - {eval_time: 5m, alertname: ShareGroupBehind}
      - eval_time: 12m
        alertname: ShareGroupBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, group: g}
            exp_annotations:
              summary: "Share group g lags by 11m 40s"
              fix: "Check the group's consumers: millrace group describe g --members"
      - eval_time: 8m
        alertname: DeadLettersLost
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a discarded records that it could not write to a dead-letter topic"
              fix: "See the broker's log, and check the group's errors.deadletterqueue.topic.name."
      - {eval_time: 25m, alertname: DeadLettersLost}

  - name: a page that is full says so
    interval: 1m
    input_series:
      - series: 'millrace_metrics_dropped_series{job="millrace", instance="a"}'
        values: "0x20 500x20"
    alert_rule_test:
      - {eval_time: 20m, alertname: SeriesDropped}
      - eval_time: 40m
        alertname: SeriesDropped
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a omits 500 metric series: sums over partitions are too low"
              fix: "Reduce the partitions or client metrics on this node. Node-level series are not affected."

  - name: a certificate is reported in the last quarter of a short life, and once more when it has expired
    interval: 1m
    input_series:
      - {series: 'millrace_tls_certificate_not_before_seconds{job="millrace", instance="a", listener="TLS", role="leaf"}', values: "0x70"}
      - {series: 'millrace_tls_certificate_not_after_seconds{job="millrace", instance="a", listener="TLS", role="leaf"}', values: "3600x70"}
    alert_rule_test:
      - {eval_time: 45m, alertname: CertificateExpiresSoon}
      - eval_time: 55m
        alertname: CertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, listener: TLS, role: leaf}
            exp_annotations:
              summary: "a: the leaf certificate of listener TLS is due for renewal"
              fix: "Replace the key store or trust store file. No restart is needed. See the subject and expiry date: millrace doctor"
      - {eval_time: 55m, alertname: CertificateExpired}
      - {eval_time: 65m, alertname: CertificateExpiresSoon}
      - eval_time: 65m
        alertname: CertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a, listener: TLS, role: leaf}
            exp_annotations:
              summary: "a: the leaf certificate of listener TLS has expired"
              fix: "Replace the file at ssl.keystore.location. No restart is needed."

  - name: a certificate of a year is reported 14 days ahead, and an expired root is only a warning
    interval: 1m
    input_series:
      - {series: 'millrace_tls_certificate_not_before_seconds{job="millrace", instance="a", listener="TLS", role="leaf"}', values: "-30000000x30"}
      - {series: 'millrace_tls_certificate_not_after_seconds{job="millrace", instance="a", listener="TLS", role="leaf"}', values: "1300000x30"}
      - {series: 'millrace_tls_certificate_not_before_seconds{job="millrace", instance="a", listener="TLS", role="root"}', values: "-30000000x30"}
      - {series: 'millrace_tls_certificate_not_after_seconds{job="millrace", instance="a", listener="TLS", role="root"}', values: "60x30"}
    alert_rule_test:
      - {eval_time: 20m, alertname: CertificateExpired}
      - eval_time: 20m
        alertname: CertificateExpiresSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, listener: TLS, role: root}
            exp_annotations:
              summary: "a: the root certificate of listener TLS is due for renewal"
              fix: "Replace the key store or trust store file. No restart is needed. See the subject and expiry date: millrace doctor"

  - name: remote segments that stay without their topic
    interval: 5m
    input_series:
      - {series: 'millrace_tier_sweep_segments{job="millrace", instance="a"}', values: "3x100"}
    alert_rule_test:
      - {eval_time: 1h, alertname: TierSegmentsWithoutTopic}
      - eval_time: 7h
        alertname: TierSegmentsWithoutTopic
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a has remote segments of a missing topic, which may be its only copy"
              fix: "See whether the topic is lost, and when they are deleted: millrace tier status"

  - name: a mirror that is behind, and one with a failed topic
    interval: 5m
    input_series:
      - {series: 'millrace_mirror_topics{job="millrace", instance="a", mirror="m", state="failed"}', values: "0x5 2x5"}
      - {series: 'millrace_mirror_lag_seconds{job="millrace", instance="a", mirror="m", topic="t"}', values: "900x5 0x5"}
    alert_rule_test:
      - {eval_time: 20m, alertname: MirrorTopicFailed}
      - eval_time: 20m
        alertname: MirrorBehind
        exp_alerts:
          - exp_labels: {severity: warning, mirror: m}
            exp_annotations:
              summary: "A failover of the mirror m would lose more than five minutes of records"
              fix: "Check the source and the network: millrace mirror status m"
      - {eval_time: 45m, alertname: MirrorBehind}
      - eval_time: 45m
        alertname: MirrorTopicFailed
        exp_alerts:
          - exp_labels: {severity: critical, mirror: m}
            exp_annotations:
              summary: "The mirror m no longer copies 2 of its topics"
              fix: "See the cause: millrace mirror status m"

  - name: skipped records alert while they grow, and not when another broker reports the same count
    interval: 5m
    input_series:
      - {series: 'millrace_mirror_skipped_records{job="millrace", instance="a", mirror="m", topic="t"}', values: "0x3 40x20 stale"}
      - {series: 'millrace_mirror_skipped_records{job="millrace", instance="b", mirror="m", topic="t"}', values: "_x25 40x3 0x3"}
    alert_rule_test:
      - {eval_time: 15m, alertname: MirrorSkipsRecords}
      - eval_time: 25m
        alertname: MirrorSkipsRecords
        exp_alerts:
          - exp_labels: {severity: critical, mirror: m, topic: t}
            exp_annotations:
              summary: "The source deleted records of t before the mirror m copied them"
              fix: "Raise the source's retention, or the mirror's speed: millrace mirror status m"
      - {eval_time: 90m, alertname: MirrorSkipsRecords}
      - {eval_time: 130m, alertname: MirrorSkipsRecords}
      - {eval_time: 150m, alertname: MirrorSkipsRecords}

  - name: only lasting warnings of a mirror alert
    interval: 5m
    input_series:
      - {series: 'millrace_mirror_warnings{job="millrace", instance="a", mirror="m"}', values: "1x2 0x1 2x8 0x2"}
    alert_rule_test:
      - {eval_time: 40m, alertname: MirrorHasWarnings}
      - eval_time: 60m
        alertname: MirrorHasWarnings
        exp_alerts:
          - exp_labels: {severity: warning, mirror: m}
            exp_annotations:
              summary: "The mirror m may lack ACLs, configs or group offsets of its source"
              fix: "Read its warnings: millrace mirror status m"
      - {eval_time: 75m, alertname: MirrorHasWarnings}

  - name: a table that differs for long fires, and a short rewrite does not
    interval: 5m
    input_series:
      - {series: 'millrace_table_differences{job="millrace", instance="a", topic="t"}', values: "1x3 0x2 2x12"}
    alert_rule_test:
      - {eval_time: 25m, alertname: TableDiffers}
      - eval_time: 75m
        alertname: TableDiffers
        exp_alerts:
          - exp_labels: {severity: warning, topic: t}
            exp_annotations:
              summary: "The table of t may differ from its source"
              fix: "See the cause: millrace table status t"

  - name: a paused table and a table that is behind are one alert each
    interval: 5m
    input_series:
      - {series: 'millrace_table_paused{job="millrace", instance="a", topic="t"}', values: "1x5 0x20"}
      - {series: 'millrace_table_lag_seconds{job="millrace", instance="a", topic="t"}', values: "900x12 50x13"}
      - {series: 'millrace_table_commit_interval_seconds{job="millrace", instance="a", topic="t"}', values: "60x26"}
    alert_rule_test:
      - eval_time: 20m
        alertname: TablePaused
        exp_alerts:
          - exp_labels: {severity: critical, topic: t}
            exp_annotations:
              summary: "The table of t is paused, so retention deletes nothing new"
              fix: "See the cause: millrace table status t"
      - {eval_time: 20m, alertname: TableBehind}
      - {eval_time: 55m, alertname: TablePaused}
      - eval_time: 55m
        alertname: TableBehind
        exp_alerts:
          - exp_labels: {severity: warning, topic: t}
            exp_annotations:
              summary: "The table of t is more than ten commit intervals behind"
              fix: "Check the store's speed and table.threads: millrace table status t"
      - {eval_time: 90m, alertname: TableBehind}

  - name: an upload that waits is an alert, unless a config delays it
    interval: 5m
    input_series:
      - {series: 'millrace_tier_upload_wait_seconds{job="millrace", topic="t", reason="store"}', values: "0+300x6 0x4"}
      - {series: 'millrace_tier_upload_wait_seconds{job="millrace", topic="u", reason="copy-lag"}', values: "0+300x11"}
    alert_rule_test:
      - {eval_time: 15m, alertname: TierUploadsStalled}
      - eval_time: 25m
        alertname: TierUploadsStalled
        exp_alerts:
          - exp_labels: {severity: critical, topic: t}
            exp_annotations:
              summary: "Closed segments of t are not uploaded, so they stay on disk"
              fix: "See the cause: millrace tier status t"
      - {eval_time: 45m, alertname: TierUploadsStalled}

  - name: failures of tiered storage are alerts only if they last
    interval: 1m
    input_series:
      - {series: 'kafka_server_brokertopicmetrics_remotefetcherrors_total{job="millrace", topic="t"}', values: "0+1x90"}
      - {series: 'kafka_server_brokertopicmetrics_remotefetcherrors_total{job="millrace", topic="u"}', values: "0 9x90"}
      - {series: 'kafka_server_brokertopicmetrics_remotedeleteerrors_total{job="millrace", topic="t"}', values: "0+1x90"}
      - {series: 'millrace_tier_catalogs_not_ready{job="millrace", instance="a"}', values: "3x90"}
      - {series: 'millrace_tier_missing_segments{job="millrace", instance="a"}', values: "1x90"}
      - {series: 'millrace_tier_backup_errors_total{job="millrace", instance="a"}', values: "0+1x90"}
    alert_rule_test:
      - eval_time: 12m
        alertname: TierReadsFail
        exp_alerts:
          - exp_labels: {severity: critical, topic: t}
            exp_annotations:
              summary: "Consumers cannot read remote records of t"
              fix: "See the brokers' logs. Check the store with millrace tier check, and its objects with millrace tier verify."
      - {eval_time: 12m, alertname: TierMetadataNotRead}
      - {eval_time: 12m, alertname: TierSegmentsMissing}
      - eval_time: 20m
        alertname: TierSegmentsMissing
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a}
            exp_annotations:
              summary: "The store has lost remote segments of partitions that a leads"
              fix: "See their offsets: millrace tier status"
      - {eval_time: 20m, alertname: TierBackupsFail}
      - {eval_time: 50m, alertname: TierDeletionsFail}
      - eval_time: 70m
        alertname: TierDeletionsFail
        exp_alerts:
          - exp_labels: {severity: warning, topic: t}
            exp_annotations:
              summary: "Remote segments of t cannot be deleted"
              fix: "See the cause: millrace tier status"
      - eval_time: 70m
        alertname: TierMetadataNotRead
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a cannot read __remote_log_metadata, so it serves no remote records"
              fix: "See the cause: millrace doctor"
      - eval_time: 70m
        alertname: TierBackupsFail
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a cannot back up metadata, group offsets or schemas to the object store"
              fix: "See the broker's log, and check the store: millrace tier check -c FILE"

  - name: a balancer that is blocked or paused for long is an alert
    interval: 5m
    input_series:
      - {series: 'millrace_balancer_state{job="millrace", instance="a", state="blocked"}', values: "1x5 0x90"}
      - {series: 'millrace_balancer_state{job="millrace", instance="a", state="paused"}', values: "0x5 1x90"}
    alert_rule_test:
      - {eval_time: 10m, alertname: BalancerBlocked}
      - eval_time: 20m
        alertname: BalancerBlocked
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, state: blocked}
            exp_annotations:
              summary: "The balancer on a has work, but cannot start a plan"
              fix: "See the cause: millrace balancer status"
      - {eval_time: 2h, alertname: BalancerBlocked}
      - {eval_time: 2h, alertname: BalancerPaused}
      - eval_time: 7h
        alertname: BalancerPaused
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, state: paused}
            exp_annotations:
              summary: "The balancer is paused, so a lost broker is not replaced"
              fix: "Resume it: millrace balancer resume"

  - name: a balancer that no broker runs and a maintenance that lasts are alerts
    interval: 5m
    input_series:
      - {series: 'millrace_balancer_responsible{job="millrace", instance="a"}', values: "0x5 1x90"}
      - {series: 'millrace_balancer_responsible{job="millrace", instance="b"}', values: "0x96"}
      - {series: 'millrace_balancer_maintenance_brokers{job="millrace", instance="a"}', values: "0x5 1x90"}
    alert_rule_test:
      - {eval_time: 10m, alertname: BalancerNotRunning}
      - eval_time: 20m
        alertname: BalancerNotRunning
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The balancer is on, but no broker runs it"
              fix: "See the cause: millrace balancer status"
      - {eval_time: 2h, alertname: BalancerNotRunning}
      - {eval_time: 2h, alertname: MaintenanceNotEnded}
      - eval_time: 7h
        alertname: MaintenanceNotEnded
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A broker is in maintenance, so a lost broker is not replaced"
              fix: "When the work is done, end the maintenance. List the brokers: millrace maintenance status"

  - name: stores that are replaced one after the other are no alert, a refusal that lasts is
    interval: 1m
    input_series:
      - {series: 'millrace_tls_reload_failed{job="millrace", instance="a", listener="TLS"}', values: "0 1 1 0x10 1x20"}
    alert_rule_test:
      - {eval_time: 12m, alertname: CertificateNotReloaded}
      - eval_time: 26m
        alertname: CertificateNotReloaded
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a, listener: TLS}
            exp_annotations:
              summary: "a cannot load the new key store or trust store of listener TLS"
              fix: "Find the cause in the node's log, or run millrace doctor"

  - name: damaged logs
    interval: 1m
    input_series:
      - {series: 'millrace_log_repairs_total{job="millrace", instance="a"}', values: "0x5 1x10"}
      - {series: 'millrace_log_unrepairable_replicas{job="millrace", instance="a"}', values: "0x5 1x10"}
      - {series: 'millrace_log_unconfirmed_replicas{job="millrace", instance="a"}', values: "0x5 1x10"}
      - {series: 'millrace_log_committed_truncations_total{job="millrace", instance="a"}', values: "0x5 1x10"}
      - {series: 'millrace_log_scrub_age_seconds{job="millrace", instance="a"}', values: "0x5 3000000x10"}
    alert_rule_test:
      - {eval_time: 4m, alertname: ReplicaDamaged}
      - eval_time: 12m
        alertname: ReplicaDamaged
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a has found a damaged replica"
              fix: "Check the disk. See the repair: millrace log status"
      - {eval_time: 4m, alertname: OffsetsUnconfirmed}
      - eval_time: 12m
        alertname: OffsetsUnconfirmed
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a may skip lost records or serve deleted ones"
              fix: "See the offsets and the choices: millrace log status"
      - {eval_time: 4m, alertname: RecordsUnavailable}
      - eval_time: 12m
        alertname: RecordsUnavailable
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a}
            exp_annotations:
              summary: "a lacks records that no reachable replica gives"
              fix: "See the offsets and the choices: millrace log status"
      - {eval_time: 4m, alertname: CommittedRecordsSetAside}
      - eval_time: 12m
        alertname: CommittedRecordsSetAside
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a}
            exp_annotations:
              summary: "a has truncated committed records"
              fix: "Save the files before they expire. List them: millrace log status"
      - {eval_time: 4m, alertname: ScrubOverdue}
      - eval_time: 12m
        alertname: ScrubOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: millrace, instance: a}
            exp_annotations:
              summary: "a has not checked all its logs for 30 days"
              fix: "Raise log.scrub.bytes.per.second"
