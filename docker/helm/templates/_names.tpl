{{/* docker/helm/templates/_names.tpl: names, labels and ids. */}}

{{- define "millrace.name" -}}
{{- $default := ternary .Release.Name (printf "%s-millrace" .Release.Name) (contains "millrace" .Release.Name) -}}
{{- .Values.fullnameOverride | default $default -}}
{{- end }}

{{- define "millrace.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Selects the pods of all nodes. */}}
{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The DNS name of the client Service. */}}
{{- define "millrace.clientHost" -}}
{{ include "millrace.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The DNS name of the headless Service. Each pod has a name below it. */}}
{{- define "millrace.nodesDomain" -}}
{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "millrace.adminScheme" -}}
{{ if .Values.tls.secret }}https{{ else }}http{{ end }}
{{- end }}

{{/* A Kafka UUID that depends only on the given text. It needs no stored state, so it is the same after an upgrade,
after a reinstall and under `helm template`. */}}
{{- define "millrace.uuid" -}}
{{ sha256sum . | trunc 21 }}A
{{- end }}

{{- define "millrace.clusterId" -}}
{{ .Values.clusterId | default (include "millrace.uuid" (printf "%s/%s" .Release.Namespace (include "millrace.name" .))) }}
{{- end }}

{{/* The StatefulSets, by component. The first `controllerPods` pods of each are controllers. */}}
{{- define "millrace.sets" -}}
{{- $controllers := .Values.controllers -}}
broker:
  name: {{ include "millrace.name" . }}
  replicas: {{ int .Values.brokers.replicas }}
  firstNodeId: 0
  controllerPods: {{ ternary 0 (int $controllers.count) $controllers.separate }}
{{- if $controllers.separate }}
controller:
  name: {{ include "millrace.name" . }}-controller
  replicas: {{ int $controllers.count }}
  firstNodeId: 9000
  controllerPods: {{ int $controllers.count }}
{{- end }}
{{- end }}

{{/* The voters, as --initial-controllers takes them: id@host:port:directory-id,... */}}
{{- define "millrace.voters" -}}
{{- $voters := list -}}
{{- range $set := include "millrace.sets" . | fromYaml -}}
{{- range $ordinal := until (int $set.controllerPods) -}}
{{- $id := add (int $set.firstNodeId) $ordinal -}}
{{- $directory := include "millrace.uuid" (printf "%s/%d" (include "millrace.clusterId" $) $id) -}}
{{- $host := printf "%s-%d.%s" $set.name $ordinal (include "millrace.nodesDomain" $) -}}
{{- $voters = append $voters (printf "%d@%s:9093:%s" $id $host $directory) -}}
{{- end -}}
{{- end -}}
{{ join "," $voters }}
{{- end }}

{{/* Empty unless this installation only restores the volumes. Values of older charts have no `restore`. */}}
{{- define "millrace.restoreFrom" -}}
{{ get (.Values.restore | default dict) "from" }}
{{- end }}
