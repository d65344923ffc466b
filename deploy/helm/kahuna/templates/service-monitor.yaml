{{- with .Values.metrics.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kahuna.name" $ }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- mustMerge (include "kahuna.labels" $ | fromYaml) .labels | toYaml | nindent 4 }}
spec:
  # The headless service also lists the nodes that are not ready.
  selector:
    matchLabels:
      {{- include "kahuna.releaseLabels" $ | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ quote .interval }}
      {{- if $.Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "kahuna.serviceHost" $ }}
        ca:
          secret:
            name: {{ include "kahuna.tlsSecretName" $ | quote }}
            key: ca.crt
      {{- end }}
      relabelings:
        # The alerts and the dashboard expect one job for each cluster, whose name begins with "kahuna".
        - targetLabel: job
          replacement: kahuna/{{ $.Release.Namespace }}/{{ $.Release.Name }}
        # The address of a pod changes, and its name does not.
        - targetLabel: instance
          sourceLabels: [__meta_kubernetes_pod_name]
{{- end }}
{{- end }}
