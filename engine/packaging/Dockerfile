# One replica in a container. From the top of the tree:
#
#   docker build -f engine/packaging/Dockerfile -t assize .
#
# What io_uring and locked memory need of whoever runs it: engine/docs/operating/containers.md.
FROM rust:1.95-trixie AS build
WORKDIR /assize
# With .git the programs know their commit. Without it, give --build-arg ASSIZE_COMMIT.
COPY . .
ARG ASSIZE_COMMIT
RUN cargo build --profile dist --locked --bins --features kafka
# The interpreter for `assize new --typescript`. A replica needs none, and that command says so if it is missing.
RUN mkdir /share && { apt-get update && apt-get install -y --no-install-recommends clang lld wasi-libc libclang-rt-dev-wasm32 \
    && tools/typescript/interpreter/build /share/quickjs.wasm || echo "warning: this image cannot start projects in TypeScript"; }

FROM debian:trixie-slim
RUN apt-get update && apt-get install -y --no-install-recommends libssl3t64 ca-certificates libibverbs1 ibverbs-providers \
    && rm -rf /var/lib/apt/lists/*
# The number stays the same in every release, because volumes remember it.
RUN useradd --system --uid 999 --home-dir /var/lib/assize assize \
    && install -d -o assize -g assize -m 700 /var/lib/assize /var/lib/assize/data /var/lib/assize-shared
COPY --from=build /assize/target/dist/assize /assize/target/dist/assizectl \
    /assize/target/dist/assize-load /assize/target/dist/assize-kafka /usr/local/bin/
COPY --from=build /share /usr/local/share/assize
COPY engine/packaging/entrypoint.sh /usr/local/bin/
# Kubernetes checks runAsNonRoot only against a number.
USER 999
WORKDIR /var/lib/assize
# Logs are written with O_DIRECT, which a container's own layer does not have.
VOLUME /var/lib/assize
EXPOSE 7400 7500 7600
STOPSIGNAL SIGTERM
ENTRYPOINT ["entrypoint.sh"]
