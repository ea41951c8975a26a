name: weir-e2e

x-weir: &weir
  image: weir-e2e:0
  networks: [weir-mesh]
  dns: 10.87.0.1
  dns_search: weir
  dns_opt: ["ndots:1"]
  cap_drop: [NET_RAW]
  stop_grace_period: 60s

services:
  web:
    <<: *weir
    command: serve web
    labels: { weir.mesh/service: web }
  orders:
    <<: *weir
    image: weir-e2e:${VERSION:-0}
    command: serve orders
    labels: { weir.mesh/service: orders, weir.mesh/port: "8080,9090", weir.mesh/protocol: "http1,grpc" }
    stop_signal: SIGCONT
  reports:
    <<: *weir
    command: serve reports
    labels: { weir.mesh/service: reports, weir.mesh/port: 8080 }
    stop_signal: SIGCONT
  db:
    <<: *weir
    command: serve db
    labels: { weir.mesh/service: db, weir.mesh/port: 5432, weir.mesh/protocol: tcp }
  archive:
    <<: *weir
    command: serve archive
    labels: { weir.mesh/service: archive, weir.mesh/port: 5432, weir.mesh/protocol: tcp }
  published:
    image: weir-e2e:0
    command: serve published
    ports: ["5432:5432"]
  unlabelled:
    <<: *weir
    profiles: [manual]

networks:
  weir-mesh: { external: true }
