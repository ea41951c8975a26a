# Weir for one host, without security set-up. Only the gateway accepts connections from other machines.
# See docs/tasks/docker.md.
name: weir-host

services:
  server:
    extends: { file: weir-base.yaml, service: weir }
    build:
      context: ../..
      args: [NODE_IMAGE]
    command: server
    healthcheck:
      test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://127.0.0.1:7401/healthz"]
    volumes: ["server:/var/lib/weir"]
  agent:
    extends: { file: weir-base.yaml, service: agent }
    depends_on: [server]
  gateway:
    extends: { file: weir-base.yaml, service: gateway }
    depends_on: [server]

volumes: { server: {}, agent: {}, gateway: {} }
