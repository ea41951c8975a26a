# Weir for each Docker host of a secured cluster. The tokens are needed only for the first start.
# See docs/tasks/docker.md.
name: weir-host

services:
  agent:
    extends: { file: weir-base.yaml, service: agent }
    build:
      context: ../..
      args: [NODE_IMAGE]
    environment: { WEIR_JOIN: "${AGENT_TOKEN:-}" }
  gateway:
    extends: { file: weir-base.yaml, service: gateway }
    environment: { WEIR_JOIN: "${GATEWAY_TOKEN:-}" }

volumes: { agent: {}, gateway: {} }
