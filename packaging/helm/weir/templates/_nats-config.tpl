{{- define "weir.natsConfig" -}}
listen: "{{ include "weir.anyHost" . }}:4222"
http: "{{ include "weir.anyHost" . }}:8222"
# start-nats.sh adds server_name and authorization. This limit leaves room for the longest password.
max_control_line: 32KB
tls {
  cert_file: "/var/run/secrets/nats/tls.crt"
  key_file: "/var/run/secrets/nats/tls.key"
}
jetstream {
  store_dir: "/data"
  {{- with .Values.nats.syncInterval }}
  sync_interval: {{ quote . }}
  {{- end }}
  max_memory_store: 16MB
  max_file_store: 256MB
}
{{- if gt (int .Values.nats.replicas) 1 }}
cluster {
  name: "weir"
  listen: "{{ include "weir.anyHost" . }}:6222"
  routes: [{{ include "weir.members" (list . "nats" .Values.nats.replicas "\"tls://%s:6222\"") }}]
  # The certificate names no addresses.
  no_advertise: true
  # Routes verify each other's certificate.
  tls {
    cert_file: "/var/run/secrets/nats/tls.crt"
    key_file: "/var/run/secrets/nats/tls.key"
    ca_file: "/var/run/secrets/nats/ca.crt"
  }
}
{{- end }}
write_deadline: "5s"
ping_interval: "10s"
{{- end -}}

{{/* Stops an upgrade before it changes anything. `helm template` cannot look up objects, so start-nats.sh also checks each volume. */}}
{{- define "weir.checkNatsReplicas" -}}
{{- $wanted := int .Values.nats.replicas -}}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-nats" (include "weir.name" .)) | dig "spec" "replicas" 0 | int -}}
{{- if or (lt $wanted $current) (and (eq $current 1) (gt $wanted 1)) -}}
{{- fail (printf "nats.replicas cannot change from %d to %d in place, because NATS would lose data. See \"Change the number of NATS servers\" in docs/tasks/nats.md" $current $wanted) -}}
{{- end -}}
{{- end -}}
