{{- $name := include "kahuna.name" . }}
{{- $domain := include "kahuna.domain" . }}
{{- /* The first three pods found the cluster, and later ones join it. So scaling changes no pod, and restarts none. */}}
{{- $founders := list }}
{{- $contacts := list }}
{{- range until 3 }}
{{- $founders = append $founders (printf "%s-%d=%s-%d.%s:7101" $name . $name . $domain) }}
{{- $contacts = append $contacts (printf "%s-%d.%s:7101" $name . $domain) }}
{{- end }}
{{- $own := list "node-id" "dir" "port" "tls-port" "role-port" "cluster-clients" "admin-port" "admin-tls" "cluster-host"
  "cluster-port" "initial-cluster" "join" "rejoin-token" "partitions" "replication-factor" "requirepass" "cluster-secret"
  "cluster-secret-file" "tls-cluster" "tls-cert-file" "tls-key-file" "tls-ca-cert-file" "tls-auth-clients" }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "kahuna.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No node is ready without the others, so they must start together.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ include "kahuna.updateStrategy" . }}
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "kahuna.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- mustMerge (include "kahuna.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kahuna.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.hosts }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels: {{- include "kahuna.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: kahuna
          {{- include "kahuna.container" . | nindent 10 }}
          command: [kahuna-server]
          args:
            - --node-id=$(POD_NAME)
            # A subdirectory, because the root of a volume may contain lost+found.
            - --dir=/data/node
            - --cluster-host=$(POD_NAME).{{ $domain }}
            - --cluster-port=7101
            {{- if not .Values.restore.target }}
            - --initial-cluster={{ join "," $founders }}
            {{- end }}
            - --join={{ join "," $contacts }}
            # A removed node stays out while its container restarts, and joins again in a new pod.
            - --rejoin-token=$(POD_UID)
            - --partitions={{ int .Values.partitions }}
            - --replication-factor={{ int .Values.replicationFactor }}
            - --role-port=6380
            - --cluster-clients=6381
            - --admin-port=9100
            - "--admin-bind=* -::*"
            {{- if .Values.tls.enabled }}
            - --port=0
            - --tls-port=6379
            - --tls-cluster=yes
            - --admin-tls=yes
            - --tls-cert-file=/tls/tls.crt
            - --tls-key-file=/tls/tls.key
            - --tls-ca-cert-file=/tls/ca.crt
            - --tls-auth-clients={{ ternary "yes" "no" .Values.tls.authClients }}
            {{- else }}
            - --port=6379
            {{- end }}
            {{- range $setting, $value := .Values.settings }}
            {{- if has $setting $own }}{{ fail (printf "settings.%s: the chart sets this itself" $setting) }}{{ end }}
            - {{ include "kahuna.argument" (printf "--%s=%s" $setting (include "kahuna.settingText" $value)) }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            # Empty unless the zone of the machine is copied to the pod's labels.
            - name: KAHUNA_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: KAHUNA_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: {{ include "kahuna.secretName" . | quote }}
                  key: cluster-secret
            - name: KAHUNA_REQUIREPASS
              {{- include "kahuna.password" . | nindent 14 }}
            - name: KAHUNA_CLI_PASSWORD
              {{- include "kahuna.password" . | nindent 14 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: role, containerPort: 6380}
            - {name: cluster-clients, containerPort: 6381}
            - {name: peers, containerPort: 7101}
            - {name: admin, containerPort: 9100}
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div (int .Values.startupSeconds) 2 }}
          # /healthz does not depend on other nodes, so the loss of a majority restarts no pod.
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An election is over before three probes have failed.
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          {{- with int .Values.preStopSeconds }}
          lifecycle:
            preStop:
              sleep:
                seconds: {{ . }}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            {{- include "kahuna.mounts" . | nindent 12 }}
      volumes: {{- include "kahuna.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec: {{- include "kahuna.claim" .Values.persistence | nindent 8 }}
