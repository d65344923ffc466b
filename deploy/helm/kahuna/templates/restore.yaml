{{- /*
Fills the volume of the first pod before the StatefulSet exists. The other pods join that node.

Every hook has a policy by which it may be deleted. So the claim is rendered only if the API server has just said that
it does not exist. Under `helm template`, lookup returns nothing at all, not even an empty list, and the user creates it.
*/}}
{{- if and .Values.restore.run .Release.IsInstall }}
{{- $name := include "kahuna.name" . }}
{{- $restore := .Values.restore }}
{{- if not $restore.target }}{{ fail "restore.run needs restore.target" }}{{ end }}
{{- $isOnVolume := hasPrefix "/" $restore.target }}
{{- if and $isOnVolume (not $restore.existingClaim) }}{{ fail "a restore from /backups needs restore.existingClaim" }}{{ end }}
{{- if not (or $isOnVolume $restore.s3Secret) }}{{ fail "a restore from S3 needs restore.s3Secret" }}{{ end }}
{{- $claims := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}
{{- $isAbsent := not (empty $claims) }}
{{- range $claims.items }}
{{- if eq .metadata.name (printf "data-%s-0" $name) }}
{{- $isAbsent = false }}
{{- else if regexMatch (printf "^data-%s-[0-9]+$" (regexQuoteMeta $name)) .metadata.name }}
{{- fail (printf "restore.run: the claim %s belongs to an earlier cluster. Leave out restore.run to continue with its data, or restore under another release name" .metadata.name) }}
{{- end }}
{{- end }}
{{- if $isAbsent }}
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
      labels: {{- include "kahuna.podLabels" (list "restore" .) | nindent 8 }}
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
