# One static binary in an otherwise empty image. Build with --target cell, operator or chatctl.
# Keep it equal to what ./release builds without Docker. Debug symbols are stripped: they are three quarters of a binary.
FROM rust:1.100-trixie AS build
# e2e/kube/sandbox builds with the profile `dev`, and builds kubectl-chat in place of chatctl.
ARG PROFILE=release
ARG PACKAGES="cell-server operator-controller chatctl"
WORKDIR /src
COPY . .
RUN set -e; \
    CARGO_INCREMENTAL=0 cargo build --profile "$PROFILE" --locked --target host-tuple \
        --config "build.rustflags=['-Ctarget-feature=+crt-static']" $(printf -- '--package %s ' $PACKAGES); \
    if [ "$PROFILE" = dev ]; then folder=debug symbols=--strip-all; else folder=$PROFILE symbols=--strip-debug; fi; \
    mkdir /binaries; \
    for program in cell operator chatctl kubectl-chat; do \
        built=target/$(rustc --print host-tuple)/$folder/$program; \
        if [ -e "$built" ]; then strip "$symbols" -o "/binaries/$program" "$built"; fi; \
    done; \
    rm -rf target
RUN mkdir -p /empty /root-fs/etc /root-fs/tmp && chmod 1777 /root-fs/tmp \
    && printf 'root:x:0:0:root:/:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin\n' >/root-fs/etc/passwd \
    && printf 'root:x:0:\nnonroot:x:65532:\n' >/root-fs/etc/group

FROM scratch AS cell
COPY --from=build /root-fs /
COPY --from=build /binaries/cell /cell
USER 65532:65532
ENTRYPOINT ["/cell"]

FROM scratch AS operator
COPY --from=build /root-fs /
COPY --from=build /binaries/operator /operator
USER 65532:65532
ENTRYPOINT ["/operator"]

# It comes last, because Docker without BuildKit builds every stage before the target.
FROM scratch AS chatctl
COPY --from=build /root-fs /
COPY --from=build --chown=65532:65532 /empty /data
COPY --from=build /binaries/chatctl /chatctl
USER 65532:65532
ENTRYPOINT ["/chatctl"]
