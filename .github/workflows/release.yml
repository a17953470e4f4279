name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  packages: write
jobs:
  build:
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/setup
      - name: Check that the tag is the version
        run: |
          test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"
          echo "REGISTRY=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: ./release
      - name: Install from dist
        run: e2e/release/from-dist.sh
      # An archive, because an artifact does not keep file modes.
      - run: tar -C dist -cf "${{ matrix.arch }}.tar" .
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.arch }}
          path: ${{ matrix.arch }}.tar
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Push the images for both architectures
        env:
          TOKEN: ${{ github.token }}
        run: |
          version=${GITHUB_REF_NAME#v} registry=ghcr.io/${GITHUB_REPOSITORY,,}
          for arch in amd64 arm64; do mkdir "$arch" && tar -C "$arch" -xf "$arch.tar"; done
          podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for image in cell operator chatctl; do
            podman manifest create "$image"
            for arch in amd64 arm64; do podman manifest add "$image" "oci-archive:$arch/$image-$version.oci.tar"; done
            podman manifest push --all "$image" "docker://$registry/$image:$version"
          done
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          for program in chatctl kubectl-chat; do cp "arm64/$program" "amd64/$program-arm64"; done
          (cd amd64 && sha256sum -- *-arm64 >>SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" amd64/* --verify-tag --notes "See CHANGELOG.md."
