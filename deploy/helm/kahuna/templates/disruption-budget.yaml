{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "kahuna.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
spec:
  # However many nodes there are, any two of them may be the majority of a partition.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "kahuna.selector" . | nindent 6 }}
{{- end }}
