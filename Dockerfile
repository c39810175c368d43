# Static images without a shell, not run as root. The targets binnacle-manager and
# binnacle-gateway run like the images of a release (packaging/release/images.go).
# The default target has all three programs, for compose.yaml. All need BuildKit.
# Cross-compiles: docker buildx build --platform linux/amd64,linux/arm64 .
FROM --platform=$BUILDPLATFORM golang:1.26.8-bookworm AS source
ARG TARGETOS TARGETARCH
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# The build context has no git history: --build-arg COMMIT=$(git rev-parse HEAD)
ARG COMMIT
# These are the settings of make build.
ENV CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH GOGC=400 GOMEMLIMIT=1500MiB \
    GOFLAGS="-trimpath -tags=nomsgpack -gcflags=all=-dwarf=false" \
    LDFLAGS="-s -X github.com/binnacle-project/binnacle/internal/buildinfo.linked=$COMMIT"
RUN mkdir -p /out/empty /out/doc \
 && cp LICENSE /out/doc/copyright \
 && go list -deps -f '{{with .Module}}{{if not .Main}}{{.Dir}}{{end}}{{end}}' ./cmd/... | sort -u \
  | xargs -I{} find {} -maxdepth 1 -type f -iregex '.*/\(\(un\)?licen[cs]e\|copying\|notice\)[^/]*' -not -name '*.go' \
  | xargs tail -v -n +1 | cat - packaging/release/page-licenses.txt | gzip -n > /out/doc/third-party-licenses.gz

FROM source AS programs
RUN go build -ldflags "$LDFLAGS" -o /out/ ./cmd/binnacle ./cmd/binnacle-manager ./cmd/binnacle-gateway

# A profile makes Go compile every package again. That pays only for a gateway that serves.
FROM source AS guided
RUN go build -ldflags "$LDFLAGS" -o /out/ -pgo cmd/binnacle-gateway/release.pgo ./cmd/binnacle-gateway

FROM scratch AS base
COPY --from=source /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=source /out/doc /usr/share/doc/binnacle
# Volumes begin with the owner of the folder that they cover.
COPY --from=source --chown=65532:65532 /out/empty /data
COPY --from=source --chown=65532:65532 --chmod=1777 /out/empty /tmp
USER 65532:65532
ENV PATH=/usr/local/bin

FROM base AS binnacle-gateway
COPY --from=guided /out/binnacle-gateway /usr/local/bin/
ENV STATE_DIRECTORY=/data/gateway
ENV BINNACLE_HEALTH_FILE=/dev/shm/binnacle-health
VOLUME /data
EXPOSE 8080/tcp 9898/tcp 9898/udp
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["binnacle-gateway", "health", "--container"]
ENTRYPOINT ["/usr/local/bin/binnacle-gateway"]
CMD ["run", "-c", "/etc/binnacle/krakend.json"]

FROM base AS binnacle-manager
COPY --from=programs /out/binnacle /out/binnacle-manager /out/binnacle-gateway /usr/local/bin/
COPY --from=source --chown=65532:65532 /out/empty /backups
ENV BINNACLE_DATA_DIR=/data/manager
ENV BINNACLE_HTTP_ADDR=:9897
ENV BINNACLE_HEALTH_FILE=/dev/shm/binnacle-health
VOLUME /data
EXPOSE 4317/tcp 4318/tcp 9897/tcp 9898/tcp 9898/udp 9899/tcp
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["binnacle", "health", "--container"]
ENTRYPOINT ["/usr/local/bin/binnacle-manager"]
CMD ["run"]

FROM base
COPY --from=programs /out/binnacle /out/binnacle-manager /out/binnacle-gateway /usr/local/bin/
COPY --from=source --chown=65532:65532 /out/empty /tokens
COPY --from=source --chown=65532:65532 /out/empty /shared/join
COPY --from=source --chown=65532:65532 /out/empty /shared/reader
CMD ["binnacle", "--help"]
