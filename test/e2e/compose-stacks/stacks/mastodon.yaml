# In the shape of Mastodon behind nginx: the stores are on an internal network. Calls use aliases and a container name.
services:
  nginx:
    image: weir-stacks/nginx
    restart: always
    ports: ["8004:80"]
    environment: { WHO: mastodon/nginx, UPSTREAM: "backend:8000" }
    depends_on:
      web: { condition: service_started, restart: true }
    networks: [external_network]
  web:
    image: weir-stacks/web
    restart: always
    environment: { WHO: mastodon/web, RELEASE: "${RELEASE}", DB_HOST: mastodon_postgres, CACHE_HOST: cache, POOL_SIZE: 2 }
    depends_on:
      db: { condition: service_healthy, restart: true }
      redis: { condition: service_started }
    networks:
      external_network: { aliases: [backend] }
      internal_network: {}
  db:
    image: weir-stacks/postgres
    container_name: mastodon_postgres
    restart: always
    environment: { WHO: mastodon/db }
    healthcheck: { test: pg_isready, interval: 5s }
    volumes: ["data:/pgdata"]
    networks: [internal_network]
  redis:
    image: weir-stacks/redis
    restart: always
    environment: { WHO: mastodon/redis }
    networks:
      internal_network: { aliases: [cache] }

networks:
  external_network: {}
  internal_network: { internal: true }
volumes: { data: {} }
