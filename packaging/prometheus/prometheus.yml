# Prometheus 2.42 or newer, for the mesh of one machine (`weir dev`). For a cluster, name all replicas in both lists,
# and open their admin ports with --admin.
#
#   prometheus --config.file packaging/prometheus/prometheus.yml
#
# After `weir init`, use prometheus-secure.yml.
# With --token-file or --tls-cert, the replicas and agents want a token and https here, too: authorization, tls_config.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # Replicas. They also count the requests to every service. The alerts look for this name.
  - job_name: weir
    static_configs:
      - targets: ["127.0.0.1:7401"]

  # Agents, and instances whose metadata say where their metrics are (`metrics: ":9100/metrics"`).
  - job_name: weir-mesh
    http_sd_configs:
      # Each replica lists its own agents.
      - url: http://127.0.0.1:7401/prometheus/targets
        refresh_interval: 15s
