# An image with the package's binary and configuration. State is in the volume /var/lib/ordain.
FROM rust:1.92-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --release --locked --no-default-features --bin ordain && strip target/release/ordain

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10053 --user-group --home-dir /var/lib/ordain --shell /usr/sbin/nologin ordain \
    && install -d -m 700 -o ordain -g ordain /var/lib/ordain
COPY --from=build /source/target/release/ordain /usr/bin/ordain
COPY packaging/ordain.toml /etc/ordain/ordain.toml
# Published ports do not reach a container's loopback.
RUN sed -i 's/"127\.0\.0\.1:/"0.0.0.0:/' /etc/ordain/ordain.toml
ENV ORDAIN_CONFIG=/etc/ordain/ordain.toml
USER 10053:10053
VOLUME /var/lib/ordain
EXPOSE 9001/tcp 9002/tcp 5354/tcp 5354/udp
ENTRYPOINT ["ordain"]
CMD ["serve"]
