# A cluster that survives the loss of any one container: three NATS servers, three replicas of the
# control plane, two agents that stand for two hosts, and three services with two HTTP servers each.
#
#   docker compose up --build --wait
#   curl -H 'Host: hello.weir' http://127.0.0.1:15001/      nginx, through the first agent
#   curl -H 'Host: files.weir' http://127.0.0.1:15101/      Python's http.server, through the second one
#   curl -H 'Host: echo.weir'  http://127.0.0.1:15001/      Node
#   docker compose exec server-2 weir endpoints hello
#   docker compose kill server-1 nats-2                     and repeat the requests
#
# Published, on loopback of the host only:
#   agent-1   15001 requests, 15000 admin      server-1  7400 gRPC, 7401 admin
#   agent-2   15101 requests, 15100 admin      server-2  7410 gRPC, 7411 admin
#                                              server-3  7420 gRPC, 7421 admin
#
# Inside the network of this file, everything listens on all addresses in plaintext; --insecure allows
# this. docs/tasks/operating.md describes what a cluster on several machines needs.
#
# The profile `secure` is a second cluster on the same NATS, with identities and mutual TLS (docs/tasks/security.md):
#
#   docker compose --profile secure up --build --wait secure-web
#   curl -H 'Host: echo.weir' http://127.0.0.1:15201/       the response shows x-weir-caller
#   docker compose exec secure-1 weir ca status             secure-1 also holds the operator's identity
#
# The profile `regions` has two secured clusters, us and eu, for you to connect (docs/tasks/regions.md):
#
#   docker compose --profile regions up --build --wait eu-web
x-hardened: &hardened
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

x-nats: &nats
  <<: *hardened
  image: weir-nats:local
  # Without this, a server refuses new routes for up to two minutes after a network failure: docs/tasks/nats.md.
  sysctls:
    net.ipv4.tcp_retries2: 5
  build:
    context: packaging/compose/nats
    args:
      NATS_IMAGE: ${NATS_IMAGE:-nats:2.15.4-alpine}
  healthcheck:
    # Passes while the server follows a JetStream leader. The unqualified /healthz also fails for a
    # leftover consumer that no client uses: docs/tasks/nats.md.
    test: ["CMD", "wget", "-q", "-Y", "off", "-O", "/dev/null", "http://127.0.0.1:8222/healthz?js-meta-only=true"]
    interval: 2s
    # Outlasts several elections of 4 to 9 s, because `up` aborts as soon as a dependency is unhealthy.
    retries: 15
    start_period: 60s

x-weir: &weir
  <<: *hardened
  image: weir-mesh:local
  build:
    context: .
    args:
      NODE_IMAGE: ${NODE_IMAGE:-node:26-alpine}
      WEIR_COMMIT: ${WEIR_COMMIT:-}
  # Up to 20 s for drains, and 20 s for requests in flight. An agent stops before the services of its host.
  stop_grace_period: 60s
  # All containers start at once, which can take longer than the image's 15 s on a busy machine.
  healthcheck: { start_period: 60s }

x-server-environment: &server-environment
  WEIR_LISTEN: 0.0.0.0:7400
  WEIR_ADMIN: 0.0.0.0:7401
  WEIR_INSECURE: "true"
  WEIR_NATS: nats://nats-1:4222,nats://nats-2:4222,nats://nats-3:4222

x-nginx: &nginx
  <<: *hardened
  image: ${NGINX_IMAGE:-nginx:1-alpine}
  user: "101:101"
  command: ["nginx", "-c", "/etc/nginx/weir.conf"]
  volumes: ["./packaging/compose/nginx.conf:/etc/nginx/weir.conf:ro"]
  tmpfs: [/tmp]
  healthcheck:
    test: ["CMD", "wget", "-q", "-Y", "off", "-O", "/dev/null", "http://127.0.0.1:8080/"]
    interval: 2s
    start_period: 60s

x-python: &python
  <<: *hardened
  image: ${PYTHON_IMAGE:-python:3-alpine}
  user: "1000:1000"
  working_dir: /srv
  command: ["python3", "-m", "http.server", "8080"]
  # Python ends on SIGINT; as process 1 it would ignore SIGTERM.
  stop_signal: SIGINT
  volumes: ["./packaging/compose:/srv:ro"]
  healthcheck:
    test: ["CMD", "python3", "-c", "import urllib.request as u; u.urlopen('http://127.0.0.1:8080/')"]
    interval: 2s
    start_period: 60s

x-node: &node
  <<: *hardened
  image: ${NODE_IMAGE:-node:26-alpine}
  user: "1000:1000"
  command: ["node", "/srv/echo.mjs"]
  volumes: ["./packaging/compose:/srv:ro"]
  healthcheck:
    test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:8080/').catch(() => process.exit(1))"]
    interval: 2s
    start_period: 60s

x-secure: &secure
  <<: *weir
  profiles: [secure]

x-secure-environment: &secure-environment
  WEIR_LISTEN: 0.0.0.0:7400
  WEIR_ADMIN: 0.0.0.0:7401
  WEIR_CLUSTER: secure
  WEIR_NATS: nats://nats-1:4222,nats://nats-2:4222,nats://nats-3:4222

# Joins with the token that secure-tokens left for its role. On real machines, each gets only its own.
x-secure-member: &secure-member
  <<: *secure
  entrypoint: ["sh", "-c", 'WEIR_JOIN=$$(cat /tokens/$$0) exec weir "$$@"']
  depends_on:
    secure-tokens: { condition: service_completed_successfully }

# The program runs beside its agent, as its command.
x-secure-echo: &secure-echo
  <<: *secure-member
  command: [echo, agent, --service, echo, --port, "8080", --health, /, --, node, /srv/echo.mjs]
  # The agent also waits up to 45 s for its command to stop.
  stop_grace_period: 90s
  environment: { ECHO_HOST: 127.0.0.1 }

# A cluster of one replica, which needs no NATS.
x-region-server: &region-server
  <<: *weir
  profiles: [regions]
  entrypoint: ["sh", "-ec", 'cd /var/lib/weir; test -e authority || weir init --state-dir . --identity operator; exec weir "$$0" "$$@"']
  environment: { WEIR_LISTEN: "0.0.0.0:7400", WEIR_ADMIN: "0.0.0.0:7401", WEIR_IDENTITY: /var/lib/weir/operator }

x-region-tokens: &region-tokens
  <<: *weir
  profiles: [regions]
  restart: "no"
  entrypoint: ["sh", "/srv/region-tokens.sh", echo, web]
  healthcheck: { disable: true }

services:
  nats-1: { <<: *nats, hostname: nats-1, command: ["--name", "nats-1"], volumes: ["nats-1:/data"] }
  nats-2: { <<: *nats, hostname: nats-2, command: ["--name", "nats-2"], volumes: ["nats-2:/data"] }
  nats-3: { <<: *nats, hostname: nats-3, command: ["--name", "nats-3"], volumes: ["nats-3:/data"] }

  # Replicas do not wait for NATS: they serve without it, and join their peers once it is up.
  server-1:
    <<: *weir
    hostname: server-1
    command: ["server", "--advertise", "server-1:7400"]
    environment: *server-environment
    volumes: ["server-1:/var/lib/weir"]
    ports: ["127.0.0.1:${WEIR_API_PORT-7400}:7400", "127.0.0.1:${WEIR_SERVER_ADMIN_PORT-7401}:7401"]
  server-2:
    <<: *weir
    hostname: server-2
    command: ["server", "--advertise", "server-2:7400"]
    environment: *server-environment
    volumes: ["server-2:/var/lib/weir"]
    ports: ["127.0.0.1:${WEIR_API_PORT_2-7410}:7400", "127.0.0.1:${WEIR_SERVER_ADMIN_PORT_2-7411}:7401"]
  server-3:
    <<: *weir
    hostname: server-3
    command: ["server", "--advertise", "server-3:7400"]
    environment: *server-environment
    volumes: ["server-3:/var/lib/weir"]
    ports: ["127.0.0.1:${WEIR_API_PORT_3-7420}:7400", "127.0.0.1:${WEIR_SERVER_ADMIN_PORT_3-7421}:7401"]

  # Each agent probes and registers the instances of its host, and sends requests to those of both hosts.
  agent-1:
    <<: *weir
    hostname: agent-1
    command: ["agent", "--config", "/etc/weir/agent.yaml"]
    volumes: ["agent-1:/var/lib/weir", "./packaging/compose/agent-1.yaml:/etc/weir/agent.yaml:ro"]
    ports: ["127.0.0.1:${WEIR_PROXY_PORT-15001}:15001", "127.0.0.1:${WEIR_AGENT_ADMIN_PORT-15000}:15000"]
    depends_on:
      server-1: { condition: service_healthy }
      hello-1: { condition: service_healthy }
      files-1: { condition: service_healthy }
      echo-1: { condition: service_healthy }
  agent-2:
    <<: *weir
    hostname: agent-2
    command: ["agent", "--config", "/etc/weir/agent.yaml"]
    volumes: ["agent-2:/var/lib/weir", "./packaging/compose/agent-2.yaml:/etc/weir/agent.yaml:ro"]
    ports: ["127.0.0.1:${WEIR_PROXY_PORT_2-15101}:15001", "127.0.0.1:${WEIR_AGENT_ADMIN_PORT_2-15100}:15000"]
    depends_on:
      server-1: { condition: service_healthy }
      hello-2: { condition: service_healthy }
      files-2: { condition: service_healthy }
      echo-2: { condition: service_healthy }

  hello-1: { <<: *nginx, hostname: hello-1 }
  hello-2: { <<: *nginx, hostname: hello-2 }
  files-1: { <<: *python, hostname: files-1 }
  files-2: { <<: *python, hostname: files-2 }
  echo-1: { <<: *node, hostname: echo-1 }
  echo-2: { <<: *node, hostname: echo-2 }

  secure-init:
    <<: *secure
    restart: "no"
    entrypoint: ["sh", "-c", "cd /var/lib/weir; test -e authority || weir init --state-dir . --identity operator"]
    healthcheck: { disable: true }
    volumes: ["secure-1:/var/lib/weir"]
  secure-1:
    <<: *secure
    hostname: secure-1
    command: ["server", "--advertise", "secure-1:7400"]
    environment: { <<: *secure-environment, WEIR_IDENTITY: /var/lib/weir/operator }
    volumes: ["secure-1:/var/lib/weir"]
    depends_on:
      secure-init: { condition: service_completed_successfully }
      nats-1: { condition: service_healthy }
      nats-2: { condition: service_healthy }
      nats-3: { condition: service_healthy }
  secure-tokens:
    <<: *secure
    restart: "no"
    entrypoint: ["sh", "/srv/tokens.sh"]
    environment: { WEIR_SERVER: "secure-1:7400", WEIR_IDENTITY: /replica/operator }
    healthcheck: { disable: true }
    volumes: ["secure-tokens:/var/lib/weir", "secure-1:/replica", "./packaging/compose:/srv:ro"]
    depends_on:
      secure-1: { condition: service_healthy }
  secure-2:
    <<: *secure-member
    hostname: secure-2
    command: [replica, server, --advertise, "secure-2:7400"]
    environment: *secure-environment
    volumes: ["secure-2:/var/lib/weir", "secure-tokens:/tokens:ro"]
  secure-3:
    <<: *secure-member
    hostname: secure-3
    command: [replica, server, --advertise, "secure-3:7400"]
    environment: *secure-environment
    volumes: ["secure-3:/var/lib/weir", "secure-tokens:/tokens:ro"]
  secure-echo-1:
    <<: *secure-echo
    hostname: secure-echo-1
    volumes: ["secure-echo-1:/var/lib/weir", "secure-tokens:/tokens:ro", "./packaging/compose:/srv:ro"]
  secure-echo-2:
    <<: *secure-echo
    hostname: secure-echo-2
    volumes: ["secure-echo-2:/var/lib/weir", "secure-tokens:/tokens:ro", "./packaging/compose:/srv:ro"]
  # --insecure is for the published port, where requests enter the mesh in plaintext.
  secure-web:
    <<: *secure-member
    hostname: secure-web
    command: [web, agent, --listen, "0.0.0.0:15001", --insecure]
    volumes: ["secure-web:/var/lib/weir", "secure-tokens:/tokens:ro"]
    ports: ["127.0.0.1:${WEIR_PROXY_PORT_3-15201}:15001"]
    depends_on:
      secure-2: { condition: service_healthy }
      secure-3: { condition: service_healthy }
      secure-echo-1: { condition: service_healthy }
      secure-echo-2: { condition: service_healthy }

  us:
    <<: *region-server
    hostname: us
    command: [server, --advertise, "us:7400"]
    volumes: ["us:/var/lib/weir"]
  us-tokens:
    <<: *region-tokens
    environment: { WEIR_SERVER: "us:7400", WEIR_IDENTITY: /replica/operator }
    volumes: ["us-tokens:/var/lib/weir", "us:/replica", "./packaging/compose:/srv:ro"]
    depends_on:
      us: { condition: service_healthy }
  us-echo:
    <<: *secure-echo
    profiles: [regions]
    hostname: us-echo
    volumes: ["us-echo:/var/lib/weir", "us-tokens:/tokens:ro", "./packaging/compose:/srv:ro"]
    depends_on:
      us-tokens: { condition: service_completed_successfully }
  eu:
    <<: *region-server
    hostname: eu
    command: [server, --advertise, "eu:7400"]
    volumes: ["eu:/var/lib/weir"]
  eu-tokens:
    <<: *region-tokens
    environment: { WEIR_SERVER: "eu:7400", WEIR_IDENTITY: /replica/operator }
    volumes: ["eu-tokens:/var/lib/weir", "eu:/replica", "./packaging/compose:/srv:ro"]
    depends_on:
      eu: { condition: service_healthy }
  eu-echo:
    <<: *secure-echo
    profiles: [regions]
    hostname: eu-echo
    volumes: ["eu-echo:/var/lib/weir", "eu-tokens:/tokens:ro", "./packaging/compose:/srv:ro"]
    depends_on:
      eu-tokens: { condition: service_completed_successfully }
  eu-web:
    <<: *secure-member
    profiles: [regions]
    hostname: eu-web
    command: [web, agent, --listen, "0.0.0.0:15001", --insecure]
    volumes: ["eu-web:/var/lib/weir", "eu-tokens:/tokens:ro"]
    ports: ["127.0.0.1:${WEIR_PROXY_PORT_4-15301}:15001"]
    depends_on:
      us-echo: { condition: service_healthy }
      eu-echo: { condition: service_healthy }

volumes:
  nats-1:
  nats-2:
  nats-3:
  server-1:
  server-2:
  server-3:
  agent-1:
  agent-2:
  secure-1:
  secure-2:
  secure-3:
  secure-tokens:
  secure-echo-1:
  secure-echo-2:
  secure-web:
  us:
  us-tokens:
  us-echo:
  eu:
  eu-tokens:
  eu-echo:
  eu-web:
