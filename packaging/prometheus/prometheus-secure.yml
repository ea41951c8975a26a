# Prometheus 2.42 or newer, for a cluster after `weir init`. Prometheus is a member like any other: an agent on its
# machine renews its certificate and follows rotations of the CA. It starts Prometheus once the certificate exists:
#
#   weir token create --role reader --name prometheus
#   WEIR_JOIN=TOKEN weir agent --workload-dir /run/weir -- prometheus --config.file packaging/prometheus/prometheus-secure.yml
#
# Name all replicas in both lists, and start them with --admin 0.0.0.0:7401, because that port is on loopback by default.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Replicas. They also count the requests to every service. The alerts look for this name.
  - job_name: weir
    scheme: https
    tls_config: &replicas
      server_name: control-plane.weir
      ca_file: /run/weir/prometheus/bundle.pem
      cert_file: /run/weir/prometheus/svid.pem
      key_file: /run/weir/prometheus/svid-key.pem
    static_configs:
      - targets: ["127.0.0.1:7401"]

  # Agents, and instances whose metadata say where their metrics are (`metrics: /metrics`). The list gives each its scheme.
  - job_name: weir-mesh
    tls_config:
      server_name: member.weir
      ca_file: /run/weir/prometheus/bundle.pem
      cert_file: /run/weir/prometheus/svid.pem
      key_file: /run/weir/prometheus/svid-key.pem
    http_sd_configs:
      # Each replica lists its own agents.
      - url: https://127.0.0.1:7401/prometheus/targets?tls=mesh
        tls_config: *replicas
        refresh_interval: 15s
