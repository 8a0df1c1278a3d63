# docker/helm/Chart.yaml: the Helm chart of Millrace; docs/kubernetes.md describes its use.
apiVersion: v2
name: millrace
description: A Kafka-compatible broker
type: application
version: 1.0.0
appVersion: 1.0.0
kubeVersion: ">=1.27.0-0"
