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
              summary: "b does not answer"
              fix: "on that host: systemctl status millrace; elsewhere: millrace doctor"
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
              summary: "3 partitions have replicas that do not keep up, and all nodes answer"
              fix: "a slow disk or link: millrace top shows which broker; millrace doctor"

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
              summary: "no controller leads: topics cannot be changed, and lost leaders are not replaced"
              fix: "millrace quorum status"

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
              summary: "a leads partitions without having all of their records"
              fix: "its log names partitions and offsets; unclean.leader.election.enable=false waits instead"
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
              summary: "g has not read records of 11m 40s ago"
              fix: "millrace group describe g --members"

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
              summary: "a leaves 500 series out: sums over partitions are too low"
              fix: "fewer partitions or client metrics on this node; the series of the node itself are all there"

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
              fix: "millrace doctor shows its subject and date; replace the store's file, no restart is needed"
      - {eval_time: 55m, alertname: CertificateExpired}
      - {eval_time: 65m, alertname: CertificateExpiresSoon}
      - eval_time: 65m
        alertname: CertificateExpired
        exp_alerts:
          - exp_labels: {severity: critical, job: millrace, instance: a, listener: TLS, role: leaf}
            exp_annotations:
              summary: "a: the leaf certificate of listener TLS has expired"
              fix: "replace the file of ssl.keystore.location, no restart is needed"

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
              fix: "millrace doctor shows its subject and date; replace the store's file, no restart is needed"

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
              summary: "a refuses the new key store or trust store of listener TLS"
              fix: "millrace doctor and the node's log name the cause"
