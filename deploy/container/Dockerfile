# The image contains a released program and an empty data directory. The build context is the folder with the
# archives of one release:
#
#   make release TARGETS=linux/amd64
#   docker build -t quorate -f deploy/container/Dockerfile dist

FROM scratch AS release
ARG TARGETARCH
WORKDIR /empty
ADD quorate_*_linux_${TARGETARCH}.tar.gz /

FROM scratch
COPY --from=release /quorate_*/quorate /usr/bin/quorate
COPY --from=release /quorate_*/LICENSES.txt /quorate_*/sbom.cdx.json /usr/share/doc/quorate/
# A new volume inherits the owner of this folder.
COPY --from=release --chown=65532:65532 /empty /data
ENV PATH=/usr/bin
# The image has no /tmp, and /data is the only folder that is writable under a read-only root.
ENV TMPDIR=/data
USER 65532:65532
VOLUME /data
EXPOSE 7300 7301 7302
# The check uses --local, because Swarm hides a container from its peers until it is healthy, and restarts it if it is not.
HEALTHCHECK --interval=10s --start-period=1m CMD ["quorate", "health", "--local"]
ENTRYPOINT ["quorate"]
