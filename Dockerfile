# An image with the static praetor binary. See docs/manual/install.md.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /out/praetor ./cmd/praetor && mkdir /out/data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/praetor /usr/local/bin/praetor
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
# Server RPC, LAN gossip, WAN gossip, HTTP and DNS.
EXPOSE 8300 8301 8301/udp 8302 8302/udp 8500 8600 8600/udp
ENTRYPOINT ["/usr/local/bin/praetor"]
CMD ["agent", "-dev", "-client=0.0.0.0"]
