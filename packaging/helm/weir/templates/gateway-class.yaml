{{- with .Values.gatewayApi }}
{{- if and .enabled .className ($.Capabilities.APIVersions.Has "gateway.networking.k8s.io/v1/GatewayClass") }}
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: {{ .className }}
spec:
  controllerName: {{ .controllerName }}
{{- end }}
{{- end }}
