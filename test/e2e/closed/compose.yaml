name: weir-closed

x-plain: &plain
  image: weir-e2e:0
  entrypoint: [node, /closed.mjs]
  volumes: ["./application.mjs:/closed.mjs:ro"]

x-member: &member
  <<: *plain
  networks: [default, weir-mesh]
  dns: 10.87.0.1
  dns_search: weir
  dns_opt: ["ndots:1"]
  cap_drop: [NET_RAW]

services:
  orders:
    <<: *member
    labels: { weir.mesh/service: orders, weir.mesh/port: "8080,auto" }
    ports: ["18080:8080", "18100-18199:8080"]
  web:
    <<: *member
    labels: { weir.mesh/service: web, weir.mesh/port: none }
  stranger:
    <<: *member
    labels: { weir.mesh/service: stranger, weir.mesh/port: none }
  outsider:
    <<: *plain

networks:
  default:
    enable_ipv6: true
    ipam: { config: [{ subnet: 10.85.0.0/24 }, { subnet: "fd85::/64" }] }
  weir-mesh: { external: true }
