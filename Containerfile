# An image with Ordain, Designate's command names and the stand-in for uwsgi; see docs/containers.md.
ARG BASE_IMAGE=docker.io/library/debian:bookworm-slim
ARG RUST_IMAGE=docker.io/library/rust:1.100-bookworm
# The stage that has the binary: `build` compiles it, `prebuilt` takes the file `ordain` from the build context.
ARG BINARY=build

FROM ${RUST_IMAGE} AS build
WORKDIR /source
COPY . .
RUN cargo build --profile dist --locked --no-default-features --bin ordain && strip -o /ordain target/dist/ordain

FROM scratch AS prebuilt
COPY ordain /ordain

FROM ${BINARY} AS binary

FROM ${BASE_IMAGE}
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10053 --user-group --home-dir /var/lib/ordain --shell /usr/sbin/nologin ordain \
    && install -d -m 700 -o ordain -g ordain /var/lib/ordain /var/lib/designate
COPY --from=binary --chmod=755 /ordain /usr/bin/ordain
COPY --chmod=644 packaging/ordain.toml /etc/ordain/ordain.toml
# Published ports do not reach a container's loopback, but an engine's proxy may forward anyone's requests from there.
RUN sed -i -e 's/"127\.0\.0\.1:/"0.0.0.0:/' -e '/^\[mdns\]$/a allow_transfer = []' /etc/ordain/ordain.toml \
    && chmod 755 /etc/ordain \
    && for name in api central mdns worker producer sink manage; do ln -s ordain /usr/bin/designate-$name; done \
    && ln -s ordain /usr/bin/uwsgi \
    && ln -s /usr/bin/ordain /usr/local/bin/ordain
# Read only if nothing names a configuration. ORDAIN_CONFIG would be combined with a designate.conf.
ENV ORDAIN_DEFAULT_CONFIG=/etc/ordain/ordain.toml
# `ordain init` writes this file. Once it exists, it is read in place of the one above.
ENV ORDAIN_INIT_CONFIG=/var/lib/ordain/config/ordain.toml
USER 10053:10053
VOLUME /var/lib/ordain
EXPOSE 9001/tcp 9002/tcp 5354/tcp 5354/udp
ENTRYPOINT ["ordain"]
CMD ["serve"]
