{{- if not .Values.auth.existingSecret }}
{{- $present := (lookup "v1" "Secret" .Release.Namespace (include "kahuna.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "kahuna.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and a later installation continues with them.
    helm.sh/resource-policy: keep
type: Opaque
data:
  password: {{ b64enc .Values.auth.password | default (get $present "password") | default (randAlphaNum 32 | b64enc) | quote }}
  cluster-secret: {{ get $present "cluster-secret" | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
