# In the shape of Docker's voting application behind nginx: two tiers, a worker without ports, and healthy dependencies.
x-stores: &stores
  db: { condition: service_healthy }
  redis: { condition: service_healthy }

services:
  nginx:
    image: weir-stacks/nginx
    restart: always
    ports: ["8003:80"]
    environment: { WHO: voting/nginx, UPSTREAM: "vote:8000" }
    depends_on: [vote]
    networks: [front-tier]
  vote:
    image: weir-stacks/web
    restart: always
    environment: { WHO: voting/vote, RELEASE: "${RELEASE}", DB_HOST: db, CACHE_HOST: redis, NEEDS_WORKER: 1 }
    depends_on: *stores
    networks: [front-tier, back-tier]
  worker:
    image: weir-stacks/worker
    restart: always
    environment: { WHO: voting/worker, RELEASE: "${RELEASE}", DB_HOST: voting_postgres, CACHE_HOST: redis, POOL_SIZE: 1 }
    depends_on: *stores
    networks: [back-tier]
  db:
    image: weir-stacks/postgres
    container_name: voting_postgres
    restart: always
    environment: { WHO: voting/db }
    healthcheck: { test: pg_isready, interval: 5s }
    volumes: ["data:/pgdata"]
    networks: [back-tier]
  redis:
    image: weir-stacks/redis
    restart: always
    environment: { WHO: voting/redis }
    healthcheck: { test: redis-cli ping, interval: 5s }
    networks: [back-tier]

networks: { front-tier: {}, back-tier: {} }
volumes: { data: {} }
