apiVersion: v1
kind: ServiceAccount
metadata: {{- include "weir.metadata" (list . "controller") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "weir.globalName" . }}-controller
rules:
  # Services
  - { apiGroups: [""], resources: [services, pods], verbs: [list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch, create, patch, delete] }
  {{- if .Values.controller.exportServices }}
  - { apiGroups: [""], resources: [services], verbs: [create, patch, delete] }
  {{- end }}

  {{- if .Values.webhook.enabled }}
  # Webhook
  - { apiGroups: [""], resources: [limitranges], verbs: [list] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [{{ include "weir.globalName" . }}]
    verbs: [get, patch]
  {{- end }}

  {{- if .Values.gatewayApi.enabled }}
  # Gateway API
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses, gateways, httproutes, grpcroutes, referencegrants]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gatewayclasses/status, gateways/status, httproutes/status, grpcroutes/status]
    verbs: [patch]
  - { apiGroups: [""], resources: [namespaces], verbs: [list, watch] }
  - { apiGroups: [""], resources: [services, serviceaccounts, secrets], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [apps], resources: [deployments], verbs: [get, list, watch, create, patch, delete] }
  - { apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch, delete] }
  {{- end }}

---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "weir.globalName" . }}-controller
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "weir.globalName" . }}-controller }
subjects:
  - { kind: ServiceAccount, name: {{ include "weir.name" . }}-controller, namespace: {{ .Release.Namespace | quote }} }
