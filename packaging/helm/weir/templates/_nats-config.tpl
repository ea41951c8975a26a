{{- define "weir.natsConfig" -}}
listen: "{{ include "weir.anyHost" . }}:4222"
http: "{{ include "weir.anyHost" . }}:8222"
authorization { user: weir, password: $PASSWORD }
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
