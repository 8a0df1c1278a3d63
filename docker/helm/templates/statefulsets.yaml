{{- /* docker/helm/templates/statefulsets.yaml: the brokers, and the controllers if they are separate. */ -}}
{{- $name := include "millrace.name" . }}
{{- $domain := include "millrace.nodesDomain" . }}
{{- $scheme := include "millrace.adminScheme" . }}
{{- $faultDomain := .Values.faultDomain }}
{{- $external := .Values.external }}
{{- $restore := .Values.restore | default dict }}
{{- range $component, $set := include "millrace.sets" . | fromYaml }}
{{- $isBroker := eq $component "broker" }}
{{- $values := ternary $.Values.brokers $.Values.controllers $isBroker }}
{{- $rackSource := ternary $faultDomain.source "none" $isBroker }}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "millrace.selector" $) $component }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int $set.replicas }}
  # No pod is ready without a quorum, so the pods must start together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (fromYaml $selector) $.Values.podLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: millrace
        checksum/config: {{ include "millrace.files" $ | sha256sum | quote }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "millrace.podSettings" $ | nindent 6 }}
      serviceAccountName: {{ $.Values.serviceAccountName | default $name | quote }}
      # This period includes the preStop hook.
      terminationGracePeriodSeconds: {{ add (int $.Values.shutdown.waitSeconds) (int $.Values.shutdown.graceSeconds) }}
      nodeSelector: {{- toYaml $values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml $values.tolerations | nindent 8 }}
      topologySpreadConstraints:
        - topologyKey: {{ $faultDomain.label | quote }}
          maxSkew: 1
          whenUnsatisfiable: {{ $faultDomain.whenUnsatisfiable }}
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      affinity:
        {{- if $values.affinity }}
        {{- toYaml $values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $selector | nindent 20 }}
        {{- end }}
      initContainers:
        - name: configure
          {{- include "millrace.containerSettings" $ | nindent 10 }}
          command: [sh, /opt/millrace/chart/configure.sh]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: NODE_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- if eq $rackSource "pod" }}
            - {name: POD_RACK, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $faultDomain.label }}']"}}}
            {{- end }}
            {{- $variables := dict "COMPONENT" $component "FIRST_NODE_ID" (int $set.firstNodeId)
                  "CONTROLLER_PODS" (int $set.controllerPods) "NODES_DOMAIN" $domain "RACK_SOURCE" $rackSource }}
            {{- if $isBroker }}
            {{- $variables = merge $variables (dict "RACK_LABEL" $faultDomain.label "EXTERNAL_TYPE" $external.type
                  "EXTERNAL_HOST" $external.host "FIRST_NODE_PORT" (int $external.firstNodePort)) }}
            {{- if $faultDomain.nodeIsUpdateDomain }}{{ $_ := set $variables "NODE_IS_UPDATE_DOMAIN" "yes" }}{{ end }}
            {{- end }}
            {{- include "millrace.env" $variables | trim | nindent 12 }}
          resources: {{- toYaml ($values.resources | default dict) | nindent 12 }}
          volumeMounts:
            {{- include "millrace.sharedMounts" $ | nindent 12 }}
            {{- if $.Values.auth.secret }}
            - {name: users, mountPath: /opt/millrace/users, readOnly: true}
            {{- end }}
            {{- if eq $rackSource "node" }}
            - {name: kubernetes, mountPath: /opt/millrace/kubernetes, readOnly: true}
            {{- end }}
      containers:
        - name: millrace
          {{- include "millrace.containerSettings" $ | nindent 10 }}
          command: [sh, /opt/millrace/chart/{{ if $restore.from }}restore{{ else if $.Values.quorumRecovery }}recover{{ else }}start{{ end }}.sh]
          # Commands such as rebalance-rackaware write their plan to the current directory.
          workingDir: /tmp
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "millrace.env" (dict
                  "CLUSTER_ID" (include "millrace.clusterId" $)
                  "INITIAL_CONTROLLERS" (include "millrace.voters" $)
                  "CONTROLLER_PODS" (int $set.controllerPods)
                  "NODES_DOMAIN" $domain
                  "CLUSTER_DOMAIN" $.Values.clusterDomain
                  "ADMIN_SCHEME" $scheme
                  "STOP_WAIT_SECONDS" (int $.Values.shutdown.waitSeconds)
                  "MILLRACE_BOOTSTRAP" (printf "$(POD_NAME).%s:%d" $domain (ternary 9094 9093 $isBroker))) | trim | nindent 12 }}
            {{- if $restore.from }}
            {{- include "millrace.env" (dict
                  "RESTORE_FROM" $restore.from
                  "RESTORE_SOURCE_CLUSTER" ($restore.sourceCluster | default "")
                  "RESTORE_BROKERS" (join "," (until (int $.Values.brokers.replicas)))) | trim | nindent 12 }}
            {{- end }}
            {{- with $.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: admin, containerPort: 9644}
            {{- if $set.controllerPods }}
            - {name: controller, containerPort: 9093}
            {{- end }}
            {{- if $isBroker }}
            - {name: client, containerPort: 9092}
            - {name: internal, containerPort: 9094}
            {{- if ne $external.type "none" }}
            - {name: external, containerPort: 9095}
            {{- end }}
            {{- end }}
          {{- if or $restore.from $.Values.quorumRecovery }}
          readinessProbe:
            exec:
              command: [test, -f, /tmp/{{ if $restore.from }}restored{{ else }}exported{{ end }}]
            periodSeconds: 2
            timeoutSeconds: 3
          {{- else }}
          # /health/live also succeeds while the node waits for other controllers or loads its logs. A probe of
          # /health/startup would restart the node in both cases.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: {{ upper $scheme }}}
            periodSeconds: 15
            timeoutSeconds: 12
            failureThreshold: 4
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: {{ upper $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [sh, /opt/millrace/chart/wait-until-safe.sh]
          {{- end }}
          resources: {{- toYaml ($values.resources | default dict) | nindent 12 }}
          volumeMounts:
            {{- include "millrace.sharedMounts" $ | nindent 12 }}
            - {name: data, mountPath: /var/lib/millrace}
            {{- if $.Values.tls.secret }}
            - {name: tls, mountPath: /opt/millrace/tls, readOnly: true}
            {{- end }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "millrace.sharedVolumes" $ | nindent 8 }}
        {{- with $.Values.tls.secret }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288 # 0440
            items:
              - {key: tls.key, path: tls.key}
              - {key: tls.crt, path: tls.crt}
              - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- with $.Values.auth.secret }}
        - name: users
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288 # 0440
            items:
              - {key: node, path: node}
        {{- end }}
        {{- if eq $rackSource "node" }}
        # Only the init container mounts the token.
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap:
                  name: kube-root-ca.crt
                  items:
                    - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.class }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ $values.storage.size | quote }}
{{- end }}
