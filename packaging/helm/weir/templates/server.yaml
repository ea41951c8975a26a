{{- $name := include "weir.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $server := list . "server" }}
{{- $nats := .Values.nats }}
{{- if ne (empty $nats.secret) (empty $nats.files) }}
{{- fail "nats.secret and nats.files go together" }}
{{- end }}
{{- if and $nats.secret (not $nats.urls) }}
{{- fail "nats.secret is for your own NATS; set nats.urls too" }}
{{- end }}
{{- if and $nats.existingSecret $nats.urls }}
{{- fail "nats.existingSecret is for the chart's NATS; for your own, use nats.secret" }}
{{- end }}
{{- $roles := list (printf "%s/%s-server=replica" $namespace $name) (printf "%s/%s-controller=controller" $namespace $name) }}
{{- range $account, $role := .Values.server.roles }}
{{- $roles = append $roles (printf "%s=%s" $account $role) }}
{{- end }}
# The replicas write the pin of their CA here.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "weir.metadata" (list . "ca") | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- include "weir.selector" $server | nindent 4 }}
  annotations: {{ toJson .Values.server.service.annotations }}
spec:
  type: {{ .Values.server.service.type }}
  selector: {{- include "weir.selector" $server | nindent 4 }}
  ports:
    - { name: grpc, port: 7400 }
    - { name: admin, port: 7401 }
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" $server | nindent 2 }}
spec:
  clusterIP: None
  # A new replica gets the CA from one that may not be ready yet.
  publishNotReadyAddresses: true
  selector: {{- include "weir.selector" $server | nindent 4 }}
  ports:
    - { name: grpc, port: 7400 }
    - { name: admin, port: 7401 }
---
{{ include "weir.disruptionBudget" $server }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "weir.metadata" $server | nindent 2 }}
  annotations: {{- include "weir.fixedStorage" $server | nindent 4 }}
spec:
  replicas: {{ .Values.server.replicas }}
  serviceName: {{ $name }}-server
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "weir.selector" $server | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.selector" $server | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}-server
      {{- include "weir.podSettings" $server | nindent 6 }}
      containers:
        - name: server
          image: {{ include "weir.image" . }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          args:
            - server
            - --state-dir=/var/lib/weir
            - --replica-id=$(POD_NAME)
            - --listen={{ include "weir.anyHost" . }}:7400
            - --admin={{ include "weir.anyHost" . }}:7401
            - --admin-hosts={{ include "weir.adminHosts" . }}
            # An address, since machines outside the cluster cannot resolve a pod's name.
            - --advertise={{ ternary "[$(POD_IP)]" "$(POD_IP)" .Values.ipv6 }}:7400
            - --kubernetes-accounts
            - --kubernetes-roles={{ join "," $roles }}
            - --kubernetes-pin-map={{ $namespace }}/{{ $name }}-ca
            - --kubernetes-founder={{ $name }}-server-0
            - --kubernetes-peers={{ include "weir.members" (list . "server" .Values.server.replicas "%s:7400") }}
            - --join-token-file=/var/run/secrets/weir/token
            {{- if $nats.urls }}
            - --nats={{ join "," $nats.urls }}
            {{- range $flag, $key := $nats.files }}
            - --{{ $flag }}=/var/run/secrets/nats/{{ $key }}
            {{- end }}
            {{- else }}
            - --nats={{ include "weir.members" (list . "nats" $nats.replicas "tls://%s:4222") }}
            - --nats-ca=/var/run/secrets/nats/ca.crt
            - --nats-user=weir
            - --nats-password-file=/var/run/secrets/nats/password
            {{- end }}
            {{- range .Values.server.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: admin, containerPort: 7401 }
          # A new replica opens its ports once it has the CA.
          startupProbe:
            httpGet: { path: /healthz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 200
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet: { path: /healthz, port: admin }
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{ toJson .Values.server.resources }}
          {{- include "weir.restricted" . | nindent 10 }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/weir }
            - { name: operator, mountPath: /var/run/weir }
            - { name: token, mountPath: /var/run/secrets/weir, readOnly: true }
            {{- if or $nats.secret (not $nats.urls) }}
            - { name: nats, mountPath: /var/run/secrets/nats, readOnly: true }
            {{- end }}
      volumes:
        # For the identity that `weir init` makes in NOTES.txt.
        - { name: operator, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
        - {{- include "weir.tokenVolume" . | nindent 10 }}
        {{- if $nats.secret }}
        - { name: nats, secret: { secretName: {{ quote $nats.secret }}, defaultMode: 288 } }
        {{- else if not $nats.urls }}
        - name: nats
          secret:
            secretName: {{ include "weir.secretName" (list . "nats") }}
            defaultMode: 288
            items: [{ key: ca.crt, path: ca.crt }, { key: password, path: password }]
        {{- end }}
  volumeClaimTemplates:
    - {{- include "weir.claim" .Values.server.storage | nindent 6 }}
