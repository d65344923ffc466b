{{- define "kahuna.backupContainer" -}}
{{ include "kahuna.container" . }}
command: {{- include "kahuna.cli" . | nindent 2 }}
env:
  - name: KAHUNA_CLI_PASSWORD
    {{- include "kahuna.password" . | nindent 4 }}
{{- with .Values.backup.s3Secret }}
envFrom:
  - secretRef:
      name: {{ quote . }}
{{- end }}
resources: {{- toYaml .Values.jobs.resources | nindent 2 }}
volumeMounts:
  {{- include "kahuna.mounts" . | nindent 2 }}
  {{- if hasPrefix "/" .Values.backup.target }}
  - name: backups
    mountPath: /backups
  {{- end }}
{{- end }}

{{- if .Values.backup.enabled }}
{{- $name := printf "%s-backup" (include "kahuna.name" .) }}
{{- $backup := .Values.backup }}
{{- $isOnVolume := hasPrefix "/" $backup.target }}
{{- if not (or $isOnVolume $backup.s3Secret) }}{{ fail "an S3 target needs backup.s3Secret" }}{{ end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          labels: {{- include "kahuna.podLabels" (list "backup" .) | nindent 12 }}
        spec:
          {{- include "kahuna.pod" . | nindent 10 }}
          restartPolicy: Never
          initContainers:
            - name: create
              {{- include "kahuna.backupContainer" . | nindent 14 }}
              args:
                - backup
                - create
                - {{ include "kahuna.argument" $backup.target }}
                {{- if $backup.incremental }}
                - --incremental
                {{- end }}
          containers:
            - name: verify
              {{- include "kahuna.backupContainer" . | nindent 14 }}
              args:
                - backup
                - verify
                - {{ include "kahuna.argument" $backup.target }}
          volumes:
            {{- include "kahuna.volumes" . | nindent 12 }}
            {{- if $isOnVolume }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $backup.existingClaim | default $name | quote }}
            {{- end }}
{{- if and $isOnVolume (not $backup.existingClaim) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec: {{- include "kahuna.claim" $backup | nindent 2 }}
{{- end }}
{{- end }}
