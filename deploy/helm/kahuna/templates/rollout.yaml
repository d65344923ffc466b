{{- /* Replaces the pods of the StatefulSet after a change. rollout/plan.mjs says why Kubernetes cannot do that. */}}
{{- if eq (include "kahuna.updateStrategy" .) "OnDelete" }}
{{- $name := include "kahuna.name" . }}
{{- $program := (.Files.Glob "rollout/*.mjs").AsConfig }}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
{{- $metadata := dict "name" (printf "%s-rollout" $name) "namespace" .Release.Namespace
  "labels" (include "kahuna.labels" . | fromYaml) | toYaml }}
{{- $labels := include "kahuna.podLabels" (list "rollout" .) }}
{{- $checksum := include (print .Template.BasePath "/statefulset.yaml") . | print $program | sha256sum }}
apiVersion: v1
kind: ConfigMap
metadata: {{- $metadata | nindent 2 }}
data: {{- $program | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- $metadata | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-rollout}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-rollout, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- $metadata | nindent 2 }}
spec:
  replicas: 1
  # Its pod is ready only after the last node has been replaced.
  progressDeadlineSeconds: {{ add .Values.terminationGracePeriodSeconds .Values.startupSeconds .Values.minReadySeconds | mul .Values.replicas }}
  selector:
    matchLabels:
      {{- include "kahuna.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: rollout
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations:
        # Each change of the nodes creates a new pod, for which Helm and `kubectl rollout status` can wait.
        checksum: {{ quote $checksum }}
    spec:
      {{- include "kahuna.rolloutPod" . | nindent 6 }}
      containers:
        - name: rollout
          {{- include "kahuna.rolloutContainer" . | nindent 10 }}
          command: [node, /rollout/main.mjs]
          args: [{{ quote .Release.Namespace }}, {{ quote $name }}, $(POD_IP), "9100"]
          ports:
            - {name: probe, containerPort: 9100}
          readinessProbe:
            httpGet: {path: /, port: probe}
            periodSeconds: 2
            failureThreshold: 1
{{- if and .Release.IsUpgrade (ne (toString .Values.checkRollout) "false") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-rollout-check
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # Below Helm's default timeout, whose error would not name this job.
  activeDeadlineSeconds: 240
  backoffLimit: 0
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      {{- include "kahuna.rolloutPod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "kahuna.rolloutContainer" . | nindent 10 }}
          command: [node, /rollout/check.mjs]
          args: [{{ quote .Release.Namespace }}, {{ quote $checksum }}]
{{- end }}
{{- end }}
