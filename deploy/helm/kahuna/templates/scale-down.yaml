{{- /*
Removes the nodes whose pods are about to go. Pods cannot do that when they stop, because they cannot tell a scale-down
from a restart. The job runs again after the upgrade, in case a removed pod was recreated in between and has joined.

An upgrade that is known to remove no pod skips the job, so that it also works while the cluster is down. A rollback
uses the hooks of an earlier revision, which cannot know that. What is rendered as an installation has no upgrade hooks,
because tools that use `helm template` would run them before the first pod exists.
*/}}
{{- $name := include "kahuna.name" . }}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $mayShrink := and .Release.IsUpgrade (or (not $present) (gt (int $present.spec.replicas) (int .Values.replicas))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if $mayShrink }},pre-upgrade,post-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  # Exit code 4 is a refusal or the end of scaleDown.wait, which another attempt would not change.
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {operator: In, values: [4]}
  template:
    metadata:
      labels: {{- include "kahuna.podLabels" (list "scale-down" .) | nindent 8 }}
    spec:
      {{- include "kahuna.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale-down
          {{- include "kahuna.container" . | nindent 10 }}
          command: {{- include "kahuna.cli" . | nindent 12 }}
          args:
            - nodes
            - keep
            - --wait={{ .Values.scaleDown.wait }}
            {{- range until (int .Values.replicas) }}
            - {{ $name }}-{{ . }}
            {{- end }}
          env:
            - name: KAHUNA_CLI_PASSWORD
              {{- include "kahuna.password" . | nindent 14 }}
          resources: {{- include "kahuna.limitedResources" . | nindent 12 }}
          volumeMounts: {{- include "kahuna.mounts" . | nindent 12 }}
      volumes: {{- include "kahuna.volumes" . | nindent 8 }}
