{{/* docker/helm/templates/_checks.tpl: the checks of values that values.schema.json cannot express. */}}

{{/* Takes a problem and its fix. */}}
{{- define "millrace.fail" -}}
{{- fail (printf "\nerror: %s\nfix: %s" (first .) (last .)) -}}
{{- end }}

{{/* Settings on which all nodes must agree. A rolling update cannot change them. */}}
{{- define "millrace.fixedSettings" -}}
{{- dict
  "clusterId" (include "millrace.clusterId" .)
  "clusterDomain" .Values.clusterDomain
  "controllers.count" (toString (int .Values.controllers.count))
  "controllers.separate" (toString .Values.controllers.separate)
  "tls.secret" (ternary "not set" "set" (empty .Values.tls.secret))
  "restore.from" (ternary "not set" "set" (empty (include "millrace.restoreFrom" .)))
  "quorumRecovery" (ternary "not set" "set" (empty .Values.quorumRecovery))
  "auth.secret" (ternary "not set" "set" (empty .Values.auth.secret))
  | toJson -}}
{{- end }}

{{- define "millrace.checkUpgrade" -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .) -}}
{{- if and .Release.IsUpgrade (not $installed) (lookup "v1" "ConfigMap" .Release.Namespace "") -}}
  {{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items -}}
    {{- $notes := .metadata.annotations | default dict -}}
    {{- if and (hasKey $notes "millrace/fixed-settings") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) -}}
      {{- include "millrace.fail" (list
        (printf "the name cannot change from %s to %s; the pods would get new, empty volumes" .metadata.name (include "millrace.name" $))
        (printf "Set fullnameOverride=%s" .metadata.name)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- $wanted := include "millrace.fixedSettings" . | fromJson -}}
{{- $fixed := dig "metadata" "annotations" "millrace/fixed-settings" "{}" $installed | fromJson -}}
{{- if and $fixed (not (hasKey $fixed "restore.from")) }}{{ $_ := set $fixed "restore.from" "not set" }}{{ end -}}
{{- if and $fixed (not (hasKey $fixed "quorumRecovery")) }}{{ $_ := set $fixed "quorumRecovery" "not set" }}{{ end -}}
{{- range $key, $old := $fixed -}}
  {{- if ne $old (get $wanted $key) -}}
    {{- $fix := "Keep the installed value. To change it, create a new cluster." -}}
    {{- if or (hasSuffix ".secret" $key) (eq $key "restore.from" "quorumRecovery") -}}
      {{- $fix = "Run helm uninstall, which keeps the volumes. Then install the chart with the new value." -}}
    {{- end -}}
    {{- include "millrace.fail" (list (printf "%s cannot change from '%s' to '%s' in a running cluster" $key $old (get $wanted $key)) $fix) -}}
  {{- end -}}
{{- end -}}
{{- /* Kubernetes would stop all surplus pods at once, and each would find that safe. */ -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "millrace.name" .) | dig "spec" "replicas" 0 | int -}}
{{- if lt (add1 (int .Values.brokers.replicas)) $running -}}
  {{- include "millrace.fail" (list
    (printf "brokers.replicas cannot fall from %d to %d in one upgrade" $running (int .Values.brokers.replicas))
    "Drain and remove one broker at a time. To keep the installed values, add --reset-then-reuse-values.") -}}
{{- end -}}
{{- end }}

{{/* Not empty if the text has a URL with a password, a signature or a key. */}}
{{- define "millrace.hasCredential" -}}
{{ regexFind "(?i)://([^/@?\\s]*:[^/@?\\s]*@|\\S*[?&][a-z_-]*(sig|signature|secret|password|token|access_?key|account_?key)[a-z_-]*=)" . }}
{{- end }}

{{- define "millrace.checkRestore" -}}
{{- if include "millrace.hasCredential" .Values.restore.from -}}
  {{- include "millrace.fail" (list "restore.from contains a credential" "Pass credentials from a Secret in extraEnv.") -}}
{{- end -}}
{{- if not .Values.clusterId -}}
  {{- include "millrace.fail" (list
    "a restore needs a new cluster id, but the derived one may be the lost cluster's"
    "Set clusterId to the output of: millrace storage random-uuid") -}}
{{- end -}}
{{- if not .Values.restore.oldClusterIsGone -}}
  {{- include "millrace.fail" (list
    "two clusters on one store delete each other's records"
    "Make sure that no node of the old cluster runs or will start again. Then set restore.oldClusterIsGone=true.") -}}
{{- end -}}
{{- end }}

{{- define "millrace.checkConfig" -}}
{{- $owned := concat (include "millrace.ownConfig" . | fromYaml | keys) (list
  "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "log.dir" "metadata.log.dir"
  "controller.quorum.voters" "controller.quorum.auto.join.enable" "broker.rack") -}}
{{- if and (ne (toString (default "none" (get .Values.config "broker.domain.source"))) "none") (ne .Values.faultDomain.source "none") -}}
  {{- include "millrace.fail" (list "config sets broker.domain.source, but the chart sets broker.rack" "Set faultDomain.source to none.") -}}
{{- end -}}
{{- range $key, $value := .Values.config -}}
  {{- if has $key $owned -}}
    {{- include "millrace.fail" (list (printf "config sets %s, which the chart manages" $key) "Remove the key from config.") -}}
  {{- end -}}
  {{- /* The endings of all keys of the type password, and of the secrets of the tiered storage plugin. */ -}}
  {{- $endings := list "password" "secret" "secret.key" "master.key" "keystore.key" "passphrase" "access.key"
    "account.key" "sas.token" "session.token" "auth.token" "connection.string" "jaas.config" "user.info"
    "credentials.json" "certificate.chain" "truststore.certificates" -}}
  {{- $isSecret := or (regexMatch (printf "(%s)$" (join "|" $endings | replace "." "\\.")) $key)
    (include "millrace.hasCredential" (toString $value)) -}}
  {{- if and $isSecret (not (contains "${" (toString $value))) -}}
    {{- include "millrace.fail" (list
      (printf "config sets %s, whose value would be readable in a ConfigMap" $key)
      (printf "Put the value in a Secret, and pass it in extraEnv as MILLRACE_%s." ($key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper))) -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "millrace.check" -}}
{{- $name := include "millrace.name" . -}}
{{- /* Kubernetes limits the name of a StatefulSet to 52 characters, and one name ends in "-controller". */ -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,39}[a-z0-9])?$" $name) -}}
  {{- include "millrace.fail" (list
    (printf "the name %s is not valid for the chart's objects" $name)
    "Set fullnameOverride to at most 41 lower-case letters, digits and hyphens, beginning with a letter.") -}}
{{- end -}}
{{- $brokers := int .Values.brokers.replicas -}}
{{- $controllers := int .Values.controllers.count -}}
{{- if and (not .Values.controllers.separate) (lt $brokers $controllers) -}}
  {{- include "millrace.fail" (list
    (printf "brokers.replicas is %d, but the first %d brokers are the controllers" $brokers $controllers)
    (printf "Set brokers.replicas to %d or more. In a new cluster, you can instead lower controllers.count." $controllers)) -}}
{{- end -}}
{{- with .Values.external -}}
  {{- if and (ne .type "none") (not $.Values.auth.secret) (not .allowUnauthenticated) -}}
    {{- include "millrace.fail" (list
      "external.type gives clients outside Kubernetes full access, because auth.secret is not set"
      "Set auth.secret. On a trusted network, you can instead set external.allowUnauthenticated=true.") -}}
  {{- end -}}
  {{- if and (eq .type "LoadBalancer") (not (contains "{id}" .host)) -}}
    {{- include "millrace.fail" (list
      "external.type=LoadBalancer needs a different host name for each broker"
      "Set external.host to a name that contains {id}, such as kafka-{id}.example.com.") -}}
  {{- end -}}
{{- end -}}
{{- if and .Values.serviceAccountName .Values.serviceAccountAnnotations -}}
  {{- include "millrace.fail" (list
    "serviceAccountAnnotations apply only to the ServiceAccount that the chart creates"
    "Annotate your own ServiceAccount, or remove serviceAccountName.") -}}
{{- end -}}
{{- include "millrace.checkConfig" . -}}
{{- include "millrace.checkUpgrade" . -}}
{{- if include "millrace.restoreFrom" . }}{{ include "millrace.checkRestore" . }}{{ end -}}
{{- end }}
