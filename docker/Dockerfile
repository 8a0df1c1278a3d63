# docker/Dockerfile: builds Millrace's Debian package, and an image in which it is installed.
#
#   docker build -f docker/Dockerfile -t millrace .
#   docker run --rm -p 9092:9092 millrace
#
# The image stands in for apache/kafka, and mostly for Confluent's and Bitnami's: the same variables,
# mounted files, volumes and paths of scripts (docs/install.md).
FROM debian:bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
WORKDIR /src
COPY tools/dev tools/dev
RUN tools/dev/dev setup --minimal
COPY . .
RUN tools/dev/dev package && mkdir /package && mv build/release/millrace_*.deb /package/millrace.deb

FROM debian:bookworm-slim
COPY --from=build /package/millrace.deb /tmp/millrace.deb
# User 1000 owns the volumes of apache/kafka and of Confluent's image, so that theirs can be taken
# over. A new volume takes its owner from the directory that it covers, so each has to be there.
RUN useradd --uid 1000 --user-group --home-dir /var/lib/millrace --no-create-home \
        --shell /usr/sbin/nologin millrace \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/millrace.deb \
    && rm -rf /var/lib/apt/lists/* /tmp/millrace.deb \
    && mkdir -p /var/lib/kafka/data /tmp/kraft-combined-logs /bitnami/kafka/data \
        /mnt/shared/config /opt/kafka /opt/bitnami/kafka \
    && chown -R millrace:millrace /var/lib/kafka /tmp/kraft-combined-logs /bitnami \
    && ln -s /usr/bin /opt/kafka/bin && ln -s /usr/bin /opt/bitnami/kafka/bin \
    && for script in /usr/bin/kafka-*.sh; do ln -s millrace "${script%.sh}"; done
ENV MILLRACE_CONTAINER=yes
USER millrace
VOLUME /var/lib/millrace
EXPOSE 9092
STOPSIGNAL SIGTERM
# Asks /health/ready of the admin listener, so it needs no credentials.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD ["millrace", "health", "--local", "-q"]
ENTRYPOINT ["millrace"]
CMD ["start"]
