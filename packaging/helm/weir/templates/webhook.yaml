{{- if .Values.webhook.enabled }}
{{- $name := printf "%s-webhook" (include "weir.name" .) }}
{{- $data := include "weir.certificate" (list . "webhook" (printf "%s.%s.svc" $name .Release.Namespace)) | fromYaml }}
apiVersion: v1
kind: Secret
metadata: {{- include "weir.metadata" (list . "webhook") | nindent 2 }}
type: kubernetes.io/tls
data: {{- toYaml $data | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata: {{- include "weir.metadata" (list . "webhook") | nindent 2 }}
spec:
  selector: {{- include "weir.selector" (list . "controller") | nindent 4 }}
  ports:
    - { name: https, port: 443, targetPort: 9443 }
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ include "weir.globalName" . }}
webhooks:
  - name: agent.weir.mesh
    admissionReviewVersions: [v1]
    sideEffects: None
    # While the controller is down, a pod that needs an agent is refused, and no other pod is affected.
    failurePolicy: Fail
    objectSelector:
      matchLabels: { weir.mesh/agent: "true" }
    matchConditions:
      - name: has-no-agent
        expression: "!has(object.spec.initContainers) || !object.spec.initContainers.exists(c, c.name == 'weir-agent')"
    rules:
      - { apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE] }
    clientConfig:
      service: { name: {{ $name }}, namespace: {{ .Release.Namespace }} }
      caBundle: {{ index $data "ca.crt" }}
{{- end }}
