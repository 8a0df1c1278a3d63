{{/* docker/helm/templates/_config.tpl: the configuration that all nodes share, and the scripts. */}}

{{- define "millrace.protocol" -}}
{{ if .Values.auth.secret }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* Keys that `config` may override. They are the same for three and more brokers, so scaling restarts no pod. */}}
{{- define "millrace.defaultConfig" -}}
{{- $factor := min 3 (int .Values.brokers.replicas) -}}
{{- $name := include "millrace.name" . -}}
{{- $namespace := .Release.Namespace -}}
default.replication.factor: {{ $factor }}
min.insync.replicas: {{ max 1 (sub $factor 1) }}
offsets.topic.replication.factor: {{ $factor }}
transaction.state.log.replication.factor: {{ $factor }}
transaction.state.log.min.isr: {{ max 1 (sub $factor 1) }}
share.coordinator.state.topic.replication.factor: {{ $factor }}
share.coordinator.state.topic.min.isr: {{ max 1 (sub $factor 1) }}
balancer.mode: continuous
admin.allowed.hosts: {{ $name }},{{ $name }}.{{ $namespace }},{{ $name }}.{{ $namespace }}.svc,{{ include "millrace.clientHost" . }}
{{- if .Values.tls.secret }}
# Probes have no client certificate, whatever ssl.client.auth says.
listener.name.admin.ssl.client.auth: none
{{- else if .Values.auth.secret }}
admin.allow.plaintext: true
{{- end }}
{{- end }}

{{/* Keys that the chart owns. scripts/configure.sh adds those that differ between pods. */}}
{{- define "millrace.ownConfig" -}}
{{- $protocol := include "millrace.protocol" . -}}
controller.listener.names: CONTROLLER
controller.quorum.bootstrap.servers: {{ regexReplaceAll "[0-9]+@([^:]+:[0-9]+):[^,]+" (include "millrace.voters" .) "${1}" }}
inter.broker.listener.name: INTERNAL
listener.security.protocol.map: CLIENT:{{ $protocol }},INTERNAL:{{ $protocol }},CONTROLLER:{{ $protocol }},EXTERNAL:{{ $protocol }}
admin.listeners: {{ include "millrace.adminScheme" . }}://0.0.0.0:9644
# A subdirectory, because the root of a volume may contain lost+found.
log.dirs: /var/lib/millrace/data
{{- if .Values.tls.secret }}
ssl.keystore.type: PEM
ssl.keystore.location: /opt/millrace/tls
ssl.truststore.type: PEM
ssl.truststore.location: /opt/millrace/tls/ca.crt
{{- end }}
{{- if .Values.auth.secret }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:node{{ range .Values.auth.superUsers }};User:{{ . }}{{ end }}
# Nodes use PLAIN with each other, because SCRAM needs a running quorum.
sasl.mechanism.inter.broker.protocol: PLAIN
sasl.mechanism.controller.protocol: PLAIN
sasl.enabled.mechanisms: PLAIN
{{- range $listener := list "client" "external" }}
listener.name.{{ $listener }}.sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
{{- range $mechanism := list "scram-sha-512" "scram-sha-256" }}
listener.name.{{ $listener }}.{{ $mechanism }}.sasl.jaas.config: org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The files of the ConfigMap. */}}
{{- define "millrace.files" -}}
{{- $config := include "millrace.defaultConfig" . | fromYaml -}}
{{- range $source := list .Values.config (include "millrace.ownConfig" . | fromYaml) -}}
{{- range $key, $value := $source }}{{ $_ := set $config $key $value }}{{ end -}}
{{- end -}}
{{- /* Helm reads the unquoted word off as false. */ -}}
{{- if eq (toString (get $config "balancer.mode")) "false" }}{{ $_ := set $config "balancer.mode" "off" }}{{ end -}}
{{- /* toJson keeps large numbers from being written with an exponent. */ -}}
millrace.yaml: |
  {{- range $key, $value := $config }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
client.properties: |
  security.protocol={{ include "millrace.protocol" . }}
  {{- if .Values.tls.secret }}
  ssl.truststore.type=PEM
  ssl.truststore.location=/opt/millrace/tls/ca.crt
  {{- end }}
  {{- if .Values.auth.secret }}
  sasl.mechanism=PLAIN
  {{- end }}
{{- range $path, $_ := .Files.Glob "scripts/*.sh" }}
{{ base $path }}: |
  {{- $.Files.Get $path | replace "\r\n" "\n" | trim | nindent 2 }}
{{- end }}
{{- end }}
