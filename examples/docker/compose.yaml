# An application that knows nothing about Weir. Compose adds compose.override.yaml automatically.
name: weir-shop

x-node: &node
  image: ${NODE_IMAGE:-node:26-alpine}
  command: node /srv/shop.mjs
  init: true
  volumes: ["./shop.mjs:/srv/shop.mjs:ro"]

services:
  web:
    <<: *node
    environment: { ORDERS_URL: "http://orders:8080/" }
  orders:
    <<: *node
    deploy: { replicas: 2 }
