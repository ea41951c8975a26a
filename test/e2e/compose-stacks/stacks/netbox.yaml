# In the shape of NetBox behind nginx: pooled connections, and health checks with default timing that nothing waits for.
services:
  nginx:
    image: weir-stacks/nginx
    restart: unless-stopped
    ports: ["8002:80"]
    environment: { WHO: netbox/nginx, UPSTREAM: "web:8000" }
    depends_on: [web]
  web:
    image: weir-stacks/checked-web
    restart: unless-stopped
    environment: { WHO: netbox/web, RELEASE: "${RELEASE}", DB_HOST: db, CACHE_HOST: redis_cache, POOL_SIZE: 2 }
    depends_on: [db, redis_cache]
  db:
    image: weir-stacks/postgres
    restart: unless-stopped
    environment: { WHO: netbox/db }
    healthcheck: { test: pg_isready }
    volumes: ["data:/pgdata"]
  redis_cache:
    image: weir-stacks/redis
    restart: unless-stopped
    environment: { WHO: netbox/redis_cache }

volumes: { data: {} }
