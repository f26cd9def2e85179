# A tag vVERSION publishes the image and drafts a release with the files for x86-64 and arm64 and
# the Helm chart. A manual run builds and tests the same files, but publishes nothing.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag is the project's version
        if: github.event_name == 'push'
        run: grep -E "^project.godwit VERSION ${GITHUB_REF_NAME#v}( |$)" CMakeLists.txt

  files:
    needs: version
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    container:
      image: debian:12
      options: --init --privileged # scripts/release installs its files in namespaces.
    timeout-minutes: 180
    steps:
      - run: apt-get update -qq && apt-get install -y -qq git ca-certificates
      - uses: actions/checkout@v4
      # A release uses no compiler cache, so that no earlier run can affect its files.
      - uses: ./.github/actions/setup
      - run: scripts/test
      - run: scripts/release
      - run: mv build/release-files/{COMPONENTS,godwit-components-${{ matrix.arch }}.txt}
      - uses: actions/upload-artifact@v4
        with:
          name: files-${{ matrix.arch }}
          path: build/release-files/godwit*
          if-no-files-found: error

  image:
    needs: version
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v4
      - run: docker build --tag godwit --tag "godwit:$ARCH" .
      - name: Start three regions, and replicate an object
        working-directory: packaging/compose
        run: |
          docker compose up --wait --wait-timeout 300
          docker compose exec -T sgp1 godwit doctor --drill
      - if: failure()
        working-directory: packaging/compose
        run: docker compose logs
      - run: docker save --output "$ARCH.tar" "godwit:$ARCH"
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.arch }}
          path: ${{ matrix.arch }}.tar
          retention-days: 1

  publish:
    if: github.event_name == 'push'
    needs: [files, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: build
          merge-multiple: true
      - name: Publish the image
        run: |
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker load --input "build/$arch.tar"
            docker tag "godwit:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Package the chart with the published image
        run: |
          sed -i "s|repository: .*|repository: ghcr.io/${GITHUB_REPOSITORY,,}|" packaging/helm/godwit/values.yaml
          helm package packaging/helm/godwit --destination build
      - name: Draft the release
        working-directory: build
        run: |
          sha256sum godwit* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file ../CHANGELOG.md godwit* SHA256SUMS
