{{- if (.Values.relay).enabled }}
{{- $name := include "weir.name" . }}
{{- $relay := list . "relay" }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "weir.metadata" $relay | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" $relay | nindent 2 }}
  annotations: {{ toJson .Values.relay.service.annotations }}
spec:
  type: {{ .Values.relay.service.type }}
  selector: {{- include "weir.selector" $relay | nindent 4 }}
  ports:
    - { name: relay, port: 15443, targetPort: relay }
---
{{ include "weir.disruptionBudget" $relay }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "weir.metadata" $relay | nindent 2 }}
spec:
  replicas: {{ .Values.relay.replicas }}
  strategy: { rollingUpdate: { maxUnavailable: 0 } }
  selector:
    matchLabels: {{- include "weir.selector" $relay | nindent 6 }}
  template:
    metadata:
      labels: {{- include "weir.selector" $relay | nindent 8 }}
      annotations: { cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: state }
    spec:
      serviceAccountName: {{ $name }}-relay
      terminationGracePeriodSeconds: 40
      {{- include "weir.podSettings" $relay | nindent 6 }}
      containers:
        - name: relay
          image: {{ include "weir.image" . }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          args:
            - gateway
            - --relay={{ include "weir.anyHost" . }}:15443
            - --probes={{ include "weir.anyHost" . }}:15021
            - --control-plane={{ include "weir.controlPlane" . }}
            - --namespace={{ .Release.Namespace }}
            - --state-dir=/var/lib/weir
            - --join-token-file=/var/run/secrets/weir/token
            {{- range .Values.relay.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: WEIR_JOIN_PIN, valueFrom: { configMapKeyRef: { name: {{ $name }}-ca, key: pin } } }
          ports:
            - { name: relay, containerPort: 15443 }
            - { name: metrics, containerPort: 15021 }
          readinessProbe:
            httpGet: { path: /ready, port: metrics }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 5
          # The pod accepts connections until load balancers and nodes have learned of its deletion.
          lifecycle: { preStop: { sleep: { seconds: 10 } } }
          resources: {{ toJson .Values.relay.resources }}
          {{- include "weir.restricted" . | nindent 10 }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/weir }
            - { name: token, mountPath: /var/run/secrets/weir, readOnly: true }
      volumes:
        - { name: state, emptyDir: {} }
        - {{- include "weir.tokenVolume" . | nindent 10 }}
{{- end }}
