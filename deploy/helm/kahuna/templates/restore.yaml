{{- /*
Fills the volume of the first pod before the StatefulSet exists. The other pods join that node.

Helm deletes a hook's earlier object before it creates it again, unless the hook names another policy. The claim names
one, and is left out if it exists, so a second installation deletes no data: its restore refuses the directory.
*/}}
{{- if .Values.restore.target }}
{{- $name := include "kahuna.name" . }}
{{- $restore := .Values.restore }}
{{- $isOnVolume := hasPrefix "/" $restore.target }}
{{- if and $isOnVolume (not $restore.existingClaim) }}{{ fail "a restore from /backups needs restore.existingClaim" }}{{ end }}
{{- if not (or $isOnVolume $restore.s3Secret) }}{{ fail "a restore from S3 needs restore.s3Secret" }}{{ end }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.selector" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: hook-failed
spec: {{- include "kahuna.claim" .Values.persistence | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # A restore needs an empty directory, which a failed attempt does not leave.
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "kahuna.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: restore
    spec:
      {{- include "kahuna.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "kahuna.container" . | nindent 10 }}
          command: [kahuna-cli]
          args:
            - restore
            - {{ include "kahuna.argument" $restore.target }}
            - /data/node
            - --node-id={{ $name }}-0
            - --partitions={{ int .Values.partitions }}
            - --replication-factor={{ int .Values.replicationFactor }}
            {{- range $restore.args }}
            - {{ include "kahuna.argument" . }}
            {{- end }}
          {{- with $restore.s3Secret }}
          envFrom:
            - secretRef:
                name: {{ quote . }}
          {{- end }}
          resources: {{- toYaml .Values.jobs.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: tmp
              mountPath: /tmp
            {{- if $isOnVolume }}
            - name: backups
              mountPath: /backups
              readOnly: true
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-{{ $name }}-0
        - name: tmp
          emptyDir: {}
        {{- if $isOnVolume }}
        - name: backups
          persistentVolumeClaim:
            claimName: {{ quote $restore.existingClaim }}
        {{- end }}
{{- end }}
