# The definitions that weir.yaml and weir-secure.yaml share.
services:
  weir:
    image: ${WEIR_IMAGE:-weir-mesh:local}
    pull_policy: never
    network_mode: host
    restart: always
    # Up to 20 s for drains, and 20 s for open connections.
    stop_grace_period: 60s
    healthcheck: { start_period: 60s }
  agent:
    extends: weir
    # Pooled database connections never close, so a stopping agent waits for the whole close timeout.
    command: agent --docker 10.87.0.0/16 --close-timeout 3s
    user: root
    cap_add: [NET_ADMIN]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:15000/ready"]
    volumes: ["${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock", "agent:/var/lib/weir"]
  gateway:
    extends: weir
    command: gateway --route edge --http 0.0.0.0:8000 --admin 127.0.0.1:15100
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:15100/healthz"]
    volumes: ["gateway:/var/lib/weir"]
