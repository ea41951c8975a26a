# The official NATS image, with a configuration, an ordinary user, and a state directory that this user can write.
ARG NATS_IMAGE=nats:2.15.4-alpine
FROM ${NATS_IMAGE}
# A new volume inherits the owner of this folder.
RUN mkdir -p /data /etc/nats && chown 1000:1000 /data
COPY nats.conf /etc/nats/weir.conf
VOLUME /data
USER 1000:1000
EXPOSE 4222 6222 8222
# The image's entry point adds the program's name only in front of flags.
ENTRYPOINT ["nats-server", "--config", "/etc/nats/weir.conf"]
