# One static binary in an otherwise empty image. Build with --target cell, operator or chatctl.
# Keep it equal to what ./release builds without Docker. Debug symbols are stripped: they are three quarters of a binary.
FROM rust:1.100-trixie AS build
WORKDIR /src
COPY . .
RUN cargo build --release --locked --target host-tuple \
        --config "build.rustflags=['-Ctarget-feature=+crt-static']" --package cell-server --package operator-controller --package chatctl \
    && mkdir /binaries && for program in cell operator chatctl; do \
        strip --strip-debug -o "/binaries/$program" target/*/release/"$program"; done
RUN mkdir -p /empty /root-fs/etc /root-fs/tmp && chmod 1777 /root-fs/tmp \
    && printf 'root:x:0:0:root:/:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin\n' >/root-fs/etc/passwd \
    && printf 'root:x:0:\nnonroot:x:65532:\n' >/root-fs/etc/group

FROM scratch AS cell
COPY --from=build /root-fs /
COPY --from=build /binaries/cell /cell
USER 65532:65532
ENTRYPOINT ["/cell"]

FROM scratch AS chatctl
COPY --from=build /root-fs /
COPY --from=build --chown=65532:65532 /empty /data
COPY --from=build /binaries/chatctl /chatctl
USER 65532:65532
ENTRYPOINT ["/chatctl"]

FROM scratch AS operator
COPY --from=build /root-fs /
COPY --from=build /binaries/operator /operator
USER 65532:65532
ENTRYPOINT ["/operator"]
