# Base image for an agent. Build your own on it, with your programs and /etc/gearmesh/agent.yaml (docs/using/agent.md).
#   docker build -f deploy/agent.Dockerfile -t gearmesh-agent .          (in the root of the repository)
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

FROM ${NODE_IMAGE}
RUN apt-get update && apt-get install -y --no-install-recommends tini util-linux && rm -rf /var/lib/apt/lists/*
COPY --from=build /src/build/bundle /opt/gearmesh
# Since Docker 28.1, COPY --chmod also applies to the folders that it creates. The folder of the file must therefore exist.
RUN ln -s /opt/gearmesh/gearmesh.mjs /usr/local/bin/gearmesh && mkdir -m 755 /etc/gearmesh
HEALTHCHECK --interval=30s --timeout=15s --start-period=30s CMD ["gearmesh", "agent", "status"]
# The launcher needs root to start commands as other users. tini collects orphaned processes, which Node.js does not do.
ENTRYPOINT ["tini", "--", "gearmesh"]
CMD ["agent"]
