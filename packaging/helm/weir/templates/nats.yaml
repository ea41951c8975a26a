{{- if not .Values.nats.urls }}
{{- $name := printf "%s-nats" (include "weir.name" .) }}
{{- $nats := list . "nats" }}
{{- $secret := include "weir.secretName" $nats }}
{{- $config := include "weir.natsConfig" . }}
{{- $script := .Files.Get "files/start-nats.sh" }}
{{- include "weir.checkNatsReplicas" . }}
{{ include "weir.formerSecret" $nats }}
---
apiVersion: v1
kind: ConfigMap
{{- /* Pods of chart 0.2 mount NAME-nats. They lack the script, and would run these settings without a password. */}}
metadata: {{- include "weir.metadata" (list . "nats-config") | nindent 2 }}
data:
  nats.conf: | {{- $config | nindent 4 }}
  start-nats.sh: | {{- $script | trim | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" $nats | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.selector" $nats | nindent 4 }}
  ports:
    - { name: client, port: 4222 }
    - { name: cluster, port: 6222 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "weir.metadata" $nats | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "weir.selector" $nats | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        {{- range list "server" "nats" }}
        - podSelector:
            matchLabels: {{- include "weir.selector" (list $ .) | nindent 14 }}
        {{- end }}
---
{{ include "weir.disruptionBudget" $nats }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "weir.metadata" $nats | nindent 2 }}
  annotations: {{- include "weir.fixedStorage" $nats | nindent 4 }}
spec:
  replicas: {{ .Values.nats.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "weir.selector" $nats | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.selector" $nats | nindent 8 }}
      annotations:
        checksum/config: {{ print $config $script | sha256sum }}
    spec:
      automountServiceAccountToken: false
      {{- include "weir.podSettings" $nats | nindent 6 }}
      containers:
        - name: nats
          image: {{ quote .Values.nats.image }}
          command: [sh, /etc/nats/start-nats.sh]
          args: [--config, /etc/nats/nats.conf, --name, $(POD_NAME)]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - { name: client, containerPort: 4222 }
            - { name: cluster, containerPort: 6222 }
            - { name: monitor, containerPort: 8222 }
          # Passes once its streams have caught up, so that a rolling update keeps a majority.
          startupProbe:
            httpGet: { path: /healthz, port: monitor }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 300
          readinessProbe:
            httpGet: { path: "/healthz?js-server-only=true", port: monitor }
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: { path: "/healthz?js-enabled-only=true", port: monitor }
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.nats.resources }}
          {{- include "weir.restricted" . | nindent 10 }}
          volumeMounts:
            - { name: state, mountPath: /data }
            - { name: config, mountPath: /etc/nats, readOnly: true }
            - { name: secret, mountPath: /var/run/secrets/nats, readOnly: true }
            - { name: run, mountPath: /var/run/nats }
      volumes:
        - { name: run, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
        - { name: config, configMap: { name: {{ $name }}-config } }
        - { name: secret, secret: { secretName: {{ $secret }}, defaultMode: 288 } }
  volumeClaimTemplates:
    - {{- include "weir.claim" .Values.nats.storage | nindent 6 }}
{{- end }}
