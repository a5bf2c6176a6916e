# Image of a node. It adds only the bundled program and tini to the base image of Node.js.
# docs/operating/deployment.md#run-nodes-with-docker has the commands that build and start it.
# `.ci/run long image` builds and runs the image.
# Active LTS release of Node.js, the same as in .ci/node. `.ci/run long node` runs the unit tests with it.
ARG NODE_IMAGE=node:26-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
COPY vendor vendor
RUN npm ci --ignore-scripts
COPY LICENSE NOTICE tsconfig.json ./
COPY scripts scripts
COPY proto proto
COPY cmd cmd
COPY src src
RUN npm run bundle
# Folder for the data, owned by the user of the image. A new volume copies its owner and mode.
RUN mkdir data

FROM ${NODE_IMAGE}
# A NODE_IMAGE that is based on neither Debian nor Alpine must contain tini.
RUN if command -v tini; then true; elif command -v apk; then apk add --no-cache tini; \
    else apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*; fi
COPY --from=build /src/build/bundle /opt/gearmesh
# For "kubectl exec" and "docker exec", which do not use the entry point.
RUN ln -s /opt/gearmesh/gearmesh.mjs /usr/local/bin/gearmesh
COPY --from=build --chown=10001:10001 /src/data /data
# gRPC and HTTP listen on all addresses, because clients and probes connect from outside the container. The peer port is on
# loopback by default, so that a single node needs no further settings; a cluster must set it. Addresses beyond loopback require
# a certificate and a way to authenticate callers (docs/operating/security.md), or --insecure. The image contains no key and no
# token: mount a folder with files that the user 10001 can read.
ENV NODE_ENV=production \
    GEARMESH_DATA_DIR=/data/gearmesh \
    GEARMESH_LISTEN_GRPC=0.0.0.0:7730 \
    GEARMESH_LISTEN_HTTP=0.0.0.0:7732
USER 10001:10001
WORKDIR /data
VOLUME /data
# gRPC and HTTP (dashboard, HTTP API, metrics, probes). The ports for other nodes and for Gearman are on loopback until you set
# --listen-peer=0.0.0.0:7731 or --listen-gearman=0.0.0.0:4730; then publish them yourself.
EXPOSE 7730 7732
# The probes answer in plain text and without a credential, also at a port with TLS.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
  CMD ["node", "-e", "fetch('http://127.0.0.1:' + process.env.GEARMESH_LISTEN_HTTP.split(':').pop() + '/livez').then((answer) => process.exit(answer.ok ? 0 : 1), () => process.exit(1))"]
# Linux drops the signals for process 1 while it has no handler, as during each start of Node.js. So tini is process 1, and passes
# on signals and the exit code. With -s, it also works below another init process.
# The server sets the flags for its heap from the memory limit of the container.
ENTRYPOINT ["tini", "-s", "--", "node", "/opt/gearmesh/gearmesh.mjs"]
CMD ["server"]
