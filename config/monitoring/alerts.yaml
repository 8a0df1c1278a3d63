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
          summary: "{{ $labels.instance }} does not answer"
          fix: "on that host: systemctl status millrace; elsewhere: millrace doctor"

      - alert: NoActiveController
        expr: sum(kafka_controller_kafkacontroller_activecontrollercount{job="millrace"}) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no controller leads: topics cannot be changed, and lost leaders are not replaced"
          fix: "millrace quorum status"

      - alert: PartitionsOffline
        expr: sum(kafka_controller_kafkacontroller_offlinepartitionscount{job="millrace"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader: nobody can read or write them"
          fix: "start the brokers that hold them: millrace doctor"

      - alert: WritesRefused
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount{job="millrace"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions refuse acks=all: fewer replicas in sync than min.insync.replicas"
          fix: "millrace doctor"

      - alert: ReplicasBehind
        expr: |
          sum(kafka_server_replicamanager_underreplicatedpartitions{job="millrace"}) > 0
            unless on() (up{job="millrace"} == 0)
            unless on() (millrace_reassigning_partitions{job="millrace"} > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions have replicas that do not keep up, and all nodes answer"
          fix: "a slow disk or link: millrace top shows which broker; millrace doctor"

      - alert: RecordsLost
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="millrace"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} leads partitions without having all of their records"
          fix: "its log names partitions and offsets; unclean.leader.election.enable=false waits instead"

      - alert: DiskFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="millrace"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost {{ $value }} of its log directories"
          fix: "millrace broker describe ID names them; replace the disk and start the node again"

      - alert: DiskNearlyFull
        expr: millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of {{ $labels.path }} is free"
          fix: "millrace rebalance-rackaware --away-from ID, or a shorter retention"

      - alert: GroupBehind
        expr: millrace_consumergroup_behind_seconds{job="millrace"} > 600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.consumergroup }} has not read records of {{ $value | humanizeDuration }} ago"
          fix: "millrace group describe {{ $labels.consumergroup }} --members"

      - alert: NodeBusy
        expr: kafka_network_socketserver_networkprocessoravgidle_percent{job="millrace"} < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the threads of {{ $labels.instance }} have nothing to do for only {{ $value | humanizePercentage }} of the time"
          fix: "more shards, or more brokers: millrace top"

      - alert: FilesNearlyGone
        expr: process_open_fds{job="millrace"} / process_max_fds{job="millrace"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its files and sockets open"
          fix: "raise LimitNOFILE"

      - alert: SeriesDropped
        expr: millrace_metrics_dropped_series{job="millrace"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} leaves {{ $value }} series out: sums over partitions are too low"
          fix: "fewer partitions or client metrics on this node; the series of the node itself are all there"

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
          fix: "millrace doctor shows its subject and date; replace the store's file, no restart is needed"

      - alert: CertificateExpired
        expr: millrace_tls_certificate_not_after_seconds{job="millrace", role!="root"} < time()
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the {{ $labels.role }} certificate of listener {{ $labels.listener }} has expired"
          fix: "replace the file of ssl.keystore.location, no restart is needed"

      - alert: CertificateNotReloaded
        expr: millrace_tls_reload_failed{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses the new key store or trust store of listener {{ $labels.listener }}"
          fix: "millrace doctor and the node's log name the cause"
