# Services that call each other behind the example's gateway.
name: weir-e2e-linked

services:
  web:
    extends: reports
    labels: { weir.mesh/service: web }
  orders:
    extends: reports
    labels: { weir.mesh/service: orders }
    deploy: { replicas: 2 }
  reports:
    extends: { file: compose.yaml, service: reports }

networks:
  weir-mesh: { external: true }
