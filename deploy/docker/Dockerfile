# Build from the root of the repository: docker build -f deploy/docker/Dockerfile -t flotilla .
FROM node:26-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --no-audit --no-fund
COPY . .
RUN npm run build && npm prune --omit=dev

FROM node:26-bookworm-slim
ENV NODE_ENV=production
WORKDIR /opt/flotilla
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules ./node_modules
COPY --from=build /build/dist ./dist
COPY --from=build /build/src/grpc/model.proto ./src/grpc/
RUN ln -s /opt/flotilla/dist/src/cli/flotilla.cjs /usr/local/bin/flotilla
# A node writes to its data folder only, and backup drill to /tmp: the root may be read-only.
RUN mkdir /data && chown node:node /data
USER node
VOLUME /data
EXPOSE 6060 6061 6062
# Use docker run --init, as compose.yaml explains. Stopping drains: give it time, docker stop --time 60.
STOPSIGNAL SIGTERM
ENTRYPOINT ["node", "/opt/flotilla/dist/src/cli/flotilla.cjs"]
CMD ["serve", "--config", "/etc/flotilla/cluster.json"]
