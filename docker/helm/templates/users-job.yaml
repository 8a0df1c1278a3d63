{{- /* docker/helm/templates/users-job.yaml: sets the SCRAM users of auth.secret after each install and upgrade. */ -}}
{{- if and .Values.auth.secret (not .Values.quorumRecovery) (not (include "millrace.restoreFrom" .)) }}
{{- $name := include "millrace.name" . }}
{{- $servers := list }}
{{- range until (int (min 3 (int .Values.brokers.replicas))) }}
{{- $servers = append $servers (printf "%s-%d.%s:9094" $name . (include "millrace.nodesDomain" $)) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-users
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 6
  template:
    metadata:
      # The Services and disruption budgets must not select this pod.
      {{- $labels := dict "app.kubernetes.io/name" "millrace-users" "app.kubernetes.io/instance" .Release.Name }}
      labels: {{- merge $labels .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      {{- include "millrace.podSettings" . | nindent 6 }}
      restartPolicy: Never
      nodeSelector: {{- toYaml .Values.brokers.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.brokers.tolerations | nindent 8 }}
      containers:
        - name: users
          {{- include "millrace.containerSettings" . | nindent 10 }}
          command: [sh, /opt/millrace/chart/set-users.sh]
          env:
            - {name: MILLRACE_BOOTSTRAP, value: {{ join "," $servers | quote }}}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 256Mi}
          volumeMounts:
            {{- include "millrace.sharedMounts" . | nindent 12 }}
            - {name: users, mountPath: /opt/millrace/users, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /opt/millrace/tls, readOnly: true}
            {{- end }}
      volumes:
        {{- include "millrace.sharedVolumes" . | nindent 8 }}
        - name: users
          secret:
            secretName: {{ .Values.auth.secret | quote }}
            defaultMode: 288 # 0440
        {{- with .Values.tls.secret }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
            items:
              - {key: ca.crt, path: ca.crt}
        {{- end }}
{{- end }}
