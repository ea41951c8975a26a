ARG NODE_IMAGE=node:26-alpine
FROM ${NODE_IMAGE}
COPY application.mjs /
ARG VERSION
ENV VERSION=${VERSION}
ENTRYPOINT ["node", "/application.mjs"]
