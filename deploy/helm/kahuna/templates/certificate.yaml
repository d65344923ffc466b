{{- if and .Values.tls.enabled .Values.tls.issuerRef }}
{{- $name := include "kahuna.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
spec:
  secretName: {{ include "kahuna.tlsSecretName" . | quote }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  # Nodes present the same certificate when they connect to each other.
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames:
    - {{ $name }}
    - {{ $name }}.{{ .Release.Namespace }}
    - {{ $name }}.{{ .Release.Namespace }}.svc
    - {{ include "kahuna.serviceHost" . }}
    - "*.{{ include "kahuna.domain" . }}"
    - localhost
{{- end }}
