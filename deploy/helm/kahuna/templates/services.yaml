apiVersion: v1
kind: Service
metadata:
  name: {{ include "kahuna.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "kahuna.selector" . | nindent 4 }}
  ports: {{- include "kahuna.clientPorts" . | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kahuna.name" . }}-nodes
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "kahuna.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # No node becomes ready before the members can resolve each other's names.
  publishNotReadyAddresses: true
  selector: {{- include "kahuna.selector" . | nindent 4 }}
  ports:
    {{- include "kahuna.clientPorts" . | nindent 4 }}
    - name: role
      port: 6380
      targetPort: role
    - name: peers
      port: 7101
      targetPort: peers
    - name: admin
      port: 9100
      targetPort: admin
