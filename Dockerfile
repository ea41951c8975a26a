# One image for control plane and agent: docker build --build-arg WEIR_COMMIT=$(git rev-parse --short=12 HEAD) -t weir .
#
#   docker run --read-only -p 127.0.0.1:7400:7400 weir server --listen 0.0.0.0:7400 --insecure
#
# Any image with Node 26.15 or newer works as a base, because no package needs native code.
ARG NODE_IMAGE=node:26-alpine

FROM ${NODE_IMAGE} AS build
WORKDIR /weir
COPY package.json package-lock.json ./
# Without install scripts, which only the tools for development have.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json tsconfig.build.json ./
COPY scripts scripts
COPY src src
# Shown by `weir version`. The build context has no git history.
ARG WEIR_COMMIT
RUN node scripts/build.mjs && npm prune --omit=dev --ignore-scripts --no-audit --no-fund \
  && find dist node_modules -name '*.d.ts' -delete \
  && chmod +x dist/apps/cli/main.js && mkdir /state

FROM ${NODE_IMAGE}
ENV NODE_ENV=production WEIR_STATE_DIR=/var/lib/weir
WORKDIR /opt/weir
COPY --from=build /weir/package.json ./
COPY --from=build /weir/node_modules node_modules
COPY --from=build /weir/dist dist
COPY packaging/container/health.mjs ./
# `weir capture` runs nft, and `weir agent --docker` also runs ip. A base without apk needs both installed already.
RUN if command -v apk >/dev/null; then apk add --no-cache nftables iproute2; fi
RUN ln -s /opt/weir/dist/apps/cli/main.js /usr/local/bin/weir
# A new volume inherits the owner of this folder.
COPY --from=build --chown=1000:1000 /state /var/lib/weir
VOLUME /var/lib/weir
# As a number, so that an orchestrator can verify that it is not root; this is the user "node" of Node's images.
USER 1000:1000
EXPOSE 7400 7401 15000 15001
HEALTHCHECK --interval=5s --timeout=15s --start-period=15s --retries=3 CMD ["node", "--disable-sigusr1", "/opt/weir/health.mjs"]
# Node runs as process 1 and handles the signal itself: it drains, then exits. An agent with a command puts an init in front of itself.
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "--disable-sigusr1", "/opt/weir/dist/apps/cli/main.js"]
CMD ["server"]
