ARG NODE_IMAGE=node:26-alpine
FROM ${NODE_IMAGE}
# The context is the folder `test`. From the root, the relative import in application.mjs leads to /support.
COPY support/load/load-loop.ts /support/load/
COPY e2e/docker/application.mjs /
ARG VERSION
ENV VERSION=${VERSION}
ENTRYPOINT ["node", "/application.mjs"]
