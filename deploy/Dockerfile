# An image for one node. Build it from the root of a checkout: docker build -f deploy/Dockerfile -t kahuna .
FROM node:20-slim AS build
WORKDIR /kahuna
COPY package.json package-lock.json tsconfig.json ./
COPY tools tools
COPY src src
RUN npm ci && npm prune --omit=dev

FROM node:20-slim
ENV NODE_ENV=production
COPY --from=build /kahuna/package.json /kahuna/
COPY --from=build /kahuna/node_modules /kahuna/node_modules
COPY --from=build /kahuna/dist /kahuna/dist
RUN mkdir /data && chown node:node /data
USER node
VOLUME /data
EXPOSE 6379
# Signals reach the server itself, so that it hands leaderships over before it ends.
ENTRYPOINT ["node", "/kahuna/dist/bin/kahuna-server.js", "--dir", "/data"]
