# docker build -t godwit .
# docs/guides/deployment.md explains how to run the image.
FROM debian:12 AS build
WORKDIR /src
COPY --from=docker.io/mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY scripts/setup scripts/steps.sh scripts/toolchain scripts/
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends ca-certificates file && \
    scripts/toolchain --install && scripts/setup --build && \
    apt-get install -y -qq --no-install-recommends dpkg-dev
COPY . .
RUN cmake --preset release -DGODWIT_TESTS=OFF && cmake --build build/release && \
    cpack --config build/release/CPackConfig.cmake -G DEB -B /packages

FROM debian:12-slim
# The user has a fixed number, so that volumes stay readable after an upgrade and Kubernetes can
# verify runAsNonRoot. A new volume inherits the owner of the directory on which it is mounted.
RUN groupadd --system --gid 999 godwit && \
    useradd --system --uid 999 --gid 999 --home-dir /var/lib/godwit godwit && \
    install -d -o godwit -g godwit -m 0755 /etc/godwit && \
    install -d -o godwit -g godwit -m 0700 /var/lib/godwit
RUN --mount=from=build,source=/packages,target=/packages \
    apt-get update -qq && \
    apt-get install -y -qq --no-install-recommends /packages/godwit_*.deb ca-certificates && \
    rm -rf /var/lib/apt/lists/*
USER 999:999
WORKDIR /var/lib/godwit
VOLUME /var/lib/godwit
# The API and the console, the other nodes, and S3.
EXPOSE 7070 7071 9000
HEALTHCHECK --interval=10s --timeout=10s --start-period=2m CMD ["godwit", "status", "--ready"]
ENTRYPOINT ["godwit"]
CMD ["run"]
