x-weir: &weir
  networks: [weir-mesh]
  dns: 10.87.0.1                # the agent
  dns_search: weir              # resolves orders as orders.weir
  dns_opt: ["ndots:1"]
  cap_drop: [NET_RAW]           # prevents address spoofing

services:
  web:
    <<: *weir
    labels: { weir.mesh/service: web, weir.mesh/port: 8080 }
    stop_signal: SIGCONT        # lets the agent drain the container first
    stop_grace_period: 60s
  orders:
    <<: *weir
    labels: { weir.mesh/service: orders, weir.mesh/port: 8080 }
    stop_signal: SIGCONT
    stop_grace_period: 60s

networks:
  weir-mesh: { external: true }
