# An image for one node. Build it from the root of a checkout: docker build -f deploy/Dockerfile -t kahuna .
FROM node:26-slim AS build
WORKDIR /kahuna
COPY package.json package-lock.json tsconfig.json ./
COPY tools tools
COPY src src
RUN npm ci && npm prune --omit=dev

FROM node:26-slim
ENV NODE_ENV=production
COPY --from=build /kahuna/package.json /kahuna/
COPY --from=build /kahuna/node_modules /kahuna/node_modules
COPY --from=build /kahuna/dist /kahuna/dist
RUN mkdir /data && chown node:node /data \
  && ln -s /kahuna/dist/bin/kahuna-server.js /usr/local/bin/kahuna-server \
  && ln -s /kahuna/dist/bin/kahuna-cli.js /usr/local/bin/kahuna-cli
# The user node, by number, so that Kubernetes can see that it is not root.
USER 1000:1000
VOLUME /data
EXPOSE 6379
# Signals reach the server itself, so that it hands leaderships over before it ends.
ENTRYPOINT ["kahuna-server", "--dir", "/data"]
