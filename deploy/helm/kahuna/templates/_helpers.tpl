{{/* The name of the StatefulSet and of the client service. It leaves space for the suffixes of pods and jobs. */}}
{{- define "kahuna.name" -}}
{{- $name := contains "kahuna" .Release.Name | ternary .Release.Name (printf "%s-kahuna" .Release.Name) -}}
{{- if gt (len $name) 45 }}{{ fail (printf "the name %s has more than 45 characters; shorten the release name" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* The host name of a pod is the name of the pod, a dot, and this domain. */}}
{{- define "kahuna.domain" -}}
{{ include "kahuna.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kahuna.serviceHost" -}}
{{ include "kahuna.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kahuna.releaseLabels" -}}
app.kubernetes.io/name: kahuna
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, but not the pods of jobs. */}}
{{- define "kahuna.selector" -}}
{{ include "kahuna.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "kahuna.labels" -}}
{{ include "kahuna.releaseLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end }}

{{/* With OnDelete, rollout.yaml replaces the pods. The value is absent after --reuse-values from an earlier chart. */}}
{{- define "kahuna.updateStrategy" -}}
{{ eq (toString .Values.safeRollout) "false" | ternary "RollingUpdate" "OnDelete" }}
{{- end }}

{{- define "kahuna.secretName" -}}
{{ .Values.auth.existingSecret | default (include "kahuna.name" .) }}
{{- end }}

{{- define "kahuna.tlsSecretName" -}}
{{- if eq (empty .Values.tls.existingSecret) (empty .Values.tls.issuerRef) -}}
{{- fail "tls.enabled needs either tls.existingSecret or tls.issuerRef" -}}
{{- end -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "kahuna.name" .)) }}
{{- end }}

{{/* A user's text as one argument. No shell sees it, but Kubernetes would expand $(NAME) in it. */}}
{{- define "kahuna.argument" -}}
{{ replace "$" "$$" . | toJson }}
{{- end }}

{{/* A value of `settings` as the server reads it. YAML turns yes into true, and Helm would print 1000000 as 1e+06. */}}
{{- define "kahuna.settingText" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end -}}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "kahuna.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "kahuna.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ quote .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "kahuna.password" -}}
valueFrom:
  secretKeyRef:
    name: {{ include "kahuna.secretName" . | quote }}
    key: password
{{- end }}

{{/* The volumes of pods that connect to nodes, and their mounts. */}}
{{- define "kahuna.volumes" -}}
- name: tmp
  emptyDir: {}
{{- if .Values.tls.enabled }}
- name: tls
  secret:
    secretName: {{ include "kahuna.tlsSecretName" . | quote }}
    defaultMode: 288 # 0440
{{- end }}
{{- end }}

{{- define "kahuna.mounts" -}}
- name: tmp
  mountPath: /tmp
{{- if .Values.tls.enabled }}
- name: tls
  mountPath: /tls
  readOnly: true
{{- end }}
{{- end }}

{{/* kahuna-cli with the options that connect it to the client service. */}}
{{- define "kahuna.cli" -}}
- kahuna-cli
- -h
- {{ include "kahuna.serviceHost" . | quote }}
- -p
- "6379"
{{- if .Values.tls.enabled }}
- --tls
- --cacert
- /tls/ca.crt
- --cert
- /tls/tls.crt
- --key
- /tls/tls.key
{{- end }}
{{- end }}

{{/* The ports for clients, in both services. */}}
{{- define "kahuna.clientPorts" -}}
- name: redis
  port: 6379
  targetPort: redis
- name: cluster-clients
  port: 6381
  targetPort: cluster-clients
{{- end }}

{{/* The specification of a claim; takes `persistence` or `backup`. */}}
{{- define "kahuna.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ quote .size }}
{{- end }}

{{/* The fields that the two pods of rollout.yaml share. */}}
{{- define "kahuna.rolloutPod" -}}
{{ include "kahuna.pod" . }}
serviceAccountName: {{ include "kahuna.name" . }}-rollout
volumes:
  - name: program
    configMap: {name: {{ include "kahuna.name" . }}-rollout}
  - name: account
    projected:
      sources:
        - serviceAccountToken: {path: token}
        - configMap: {name: kube-root-ca.crt}
{{- end }}

{{/* A quota on limits refuses a pod that has none, so its limits default to its requests. */}}
{{- define "kahuna.limitedResources" -}}
{{- $resources := .Values.jobs.resources | default dict -}}
{{ mustMerge (deepCopy $resources) (dict "limits" ($resources.requests | default dict)) | toYaml }}
{{- end }}

{{/* Takes a component and the chart's context. Network policies may select all pods of a release by podLabels. */}}
{{- define "kahuna.podLabels" -}}
{{- $own := set (include "kahuna.releaseLabels" (last .) | fromYaml) "app.kubernetes.io/component" (first .) -}}
{{ mustMerge $own (last .).Values.podLabels | toYaml }}
{{- end }}

{{- define "kahuna.rolloutContainer" -}}
{{ include "kahuna.container" . }}
resources: {{- include "kahuna.limitedResources" . | nindent 2 }}
env:
  - name: POD_IP
    valueFrom:
      fieldRef:
        fieldPath: status.podIP
  - {name: TOKEN_FILE, value: /account/token}
  - {name: NODE_EXTRA_CA_CERTS, value: /account/ca.crt}
volumeMounts:
  - {name: program, mountPath: /rollout, readOnly: true}
  - {name: account, mountPath: /account, readOnly: true}
{{- end }}
