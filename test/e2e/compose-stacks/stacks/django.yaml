# In the shape of the usual Django tutorial: nginx, a shell as process 1, and a database connection per request.
services:
  nginx:
    image: weir-stacks/nginx
    restart: unless-stopped
    ports: ["8001:80"]
    environment: { WHO: django/nginx, UPSTREAM: "web:8000" }
    depends_on: [web]
  web:
    image: weir-stacks/web
    restart: unless-stopped
    command: sh -c "python3 application.py migrate && gunicorn --bind 0.0.0.0:8000 --workers 2 application:serve"
    expose: [8000]
    environment: { WHO: django/web, RELEASE: "${RELEASE}", DB_HOST: db, CACHE_HOST: redis }
    depends_on: [db, redis]
  db:
    image: weir-stacks/postgres
    restart: unless-stopped
    environment: { WHO: django/db }
    volumes: ["data:/pgdata"]
  redis:
    image: weir-stacks/redis
    restart: unless-stopped
    environment: { WHO: django/redis }

volumes: { data: {} }
