{{- $name := include "weir.name" . }}
{{- $controller := list . "controller" }}
{{- if and (not .Values.webhook.enabled) (or (.Values.agent).resources (.Values.agent).directAccess (eq ((.Values.agent).volume | default "") "none") .Values.webhook.existingSecret) }}
{{- fail "agent.* and webhook.existingSecret have no effect without webhook.enabled; `weir inject` has --agent-resources, --agent-volume and --direct-access" }}
{{- end }}
{{ include "weir.disruptionBudget" $controller }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "weir.metadata" $controller | nindent 2 }}
spec:
  replicas: {{ .Values.controller.replicas | default 2 }}
  selector:
    matchLabels: {{- include "weir.selector" $controller | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.selector" $controller | nindent 8 }}
      annotations: { cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: state }
    spec:
      serviceAccountName: {{ $name }}-controller
      {{- include "weir.podSettings" $controller | nindent 6 }}
      containers:
        - name: controller
          image: {{ include "weir.image" . }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          args:
            - kubernetes
            - --control-plane={{ include "weir.controlPlane" . }}
            - --state-dir=/var/lib/weir
            - --join-token-file=/var/run/secrets/weir/token
            {{- with .Values.controller.exportServices }}
            - {{ printf "--export-services=%s" (join "," .) | quote }}
            {{- end }}
            - --pod-user={{ dig "user" 1000 .Values.AsMap | int }}
            # Probes and metrics, in plaintext.
            - --admin={{ include "weir.anyHost" . }}:15003
            - --insecure
            {{- if .Values.webhook.enabled }}
            - --webhook={{ include "weir.anyHost" . }}:{{ .Values.webhook.port | default 9443 | int }}
            - --webhook-cert=/var/run/secrets/webhook/tls.crt
            - --webhook-key=/var/run/secrets/webhook/tls.key
            - --webhook-ca=/var/run/secrets/webhook/ca.crt
            - --webhook-configuration={{ include "weir.globalName" . }}
            {{- with (.Values.agent).resources }}
            - {{ printf "--agent-resources=%s" (toJson .) | quote }}
            {{- end }}
            - --agent-volume={{ (.Values.agent).volume | default "disk" }}
            {{- with (.Values.agent).directAccess }}
            - --direct-access={{ . }}
            {{- end }}
            {{- end }}
            {{- if .Values.gatewayApi.enabled }}
            - --gateway-api
            - --gateway-controller={{ .Values.gatewayApi.controllerName }}
            - --gateway-replicas={{ .Values.gatewayApi.replicas }}
            {{- if dig "disruptionBudget" true .Values.gatewayApi }}
            - --gateway-disruption-budget
            {{- end }}
            {{- if .Values.ipv6 }}
            - --gateway-ipv6
            {{- end }}
            {{- end }}
            {{- range .Values.controller.args }}
            - {{ quote . }}
            {{- end }}
          env:
            # Unlike --image, the variable causes no warning while the webhook and the Gateway API are off.
            - { name: WEIR_IMAGE, value: {{ quote .Values.image }} }
            # The kubelet starts the container once the first replica has published it.
            - { name: WEIR_JOIN_PIN, valueFrom: { configMapKeyRef: { name: {{ $name }}-ca, key: pin } } }
          ports:
            - { name: admin, containerPort: 15003 }
          startupProbe:
            httpGet: { path: /healthz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 60
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 3
          livenessProbe:
            httpGet: { path: /healthz, port: admin }
            timeoutSeconds: 5
            failureThreshold: 6
          {{- if .Values.webhook.enabled }}
          # Until the API server has stopped sending reviews here.
          lifecycle: { preStop: { sleep: { seconds: 3 } } }
          {{- end }}
          resources: {{ toJson .Values.controller.resources }}
          {{- include "weir.restricted" . | nindent 10 }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/weir }
            - { name: token, mountPath: /var/run/secrets/weir, readOnly: true }
            {{- if .Values.webhook.enabled }}
            - { name: webhook, mountPath: /var/run/secrets/webhook, readOnly: true }
            {{- end }}
      volumes:
        - { name: state, emptyDir: {} }
        - {{- include "weir.tokenVolume" . | nindent 10 }}
        {{- if .Values.webhook.enabled }}
        - { name: webhook, secret: { secretName: {{ include "weir.secretName" (list . "webhook") }}, defaultMode: 288 } }
        {{- end }}
