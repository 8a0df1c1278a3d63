# docker/Dockerfile: builds Millrace's Debian packages and installs them in an image.
#
#   docker build -f docker/Dockerfile --build-arg MILLRACE_COMMIT="$(git rev-parse HEAD)" -t millrace .
#   docker run --rm -p 9092:9092 -p 127.0.0.1:9644:9644 millrace
#
# The image accepts the variables, mounted files, volumes and script paths of apache/kafka, and most
# of those of Confluent's and Bitnami's images (docs/install.md).
FROM debian:bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY tools/dev tools/dev
RUN tools/dev/dev setup --minimal
COPY . .
# The commit that `millrace --version` prints. The build context has no .git.
ARG MILLRACE_COMMIT
RUN tools/dev/dev package deb && mkdir /package && mv build/release/millrace_*.deb /package/millrace.deb \
    && mv build/release/millrace-table_*.deb /package/millrace-table.deb

FROM debian:bookworm-slim
COPY --from=build /package/millrace.deb /package/millrace-table.deb /tmp/
# apache/kafka and Confluent's image also run as user 1000, so this image can use their volumes.
# A new volume inherits the owner of its mount point, so the image creates every mount point.
# A container may run as another user, so the sample config is readable by all.
# The Helm chart's scripts use curl. OAuth and object stores use its library and the CA certificates.
RUN useradd --uid 1000 --user-group --home-dir /var/lib/millrace --no-create-home \
        --shell /usr/sbin/nologin millrace \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/millrace.deb /tmp/millrace-table.deb ca-certificates curl \
    && rm -rf /var/lib/apt/lists/* /tmp/millrace.deb /tmp/millrace-table.deb \
    && chmod 0644 /etc/millrace/millrace.yaml \
    && mkdir -p /var/lib/kafka/data /tmp/kraft-combined-logs /bitnami/kafka/data \
        /mnt/shared/config /opt/kafka /opt/bitnami/kafka \
    && chown -R millrace:millrace /var/lib/kafka /tmp/kraft-combined-logs /bitnami \
    && ln -s /usr/bin /opt/kafka/bin && ln -s /usr/bin /opt/bitnami/kafka/bin \
    && for script in /usr/bin/kafka-*.sh; do ln -s millrace "${script%.sh}"; done
ENV MILLRACE_CONTAINER=yes
USER millrace
VOLUME /var/lib/millrace
# 9092: Kafka clients. 9644: probes, metrics, the console and the HTTP API.
EXPOSE 9092 9644
STOPSIGNAL SIGTERM
# The check requests /health/ready from the admin listener, so it needs no credentials.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD ["millrace", "health", "--local", "-q"]
ENTRYPOINT ["millrace"]
CMD ["start"]
