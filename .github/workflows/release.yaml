name: Release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: read
concurrency:
  group: publish-${{ github.ref }}
jobs:
  test:
    uses: ./.github/workflows/ci.yaml
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # the release and its files
      packages: write # the images and the chart
      id-token: write # the signature of attestations
      attestations: write
    env:
      TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The release page is made last, so a second run that finds it has nothing to do.
      - id: release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tags=$(gh release list --exclude-drafts --limit 1000 --json tagName --jq '.[].tagName')
          if ! grep -qxF "$TAG" <<<"$tags"; then echo "missing=true" >>"$GITHUB_OUTPUT"; fi
      - if: steps.release.outputs.missing
        uses: ./.github/actions/setup
      # The images for KrakenD have Debian's BusyBox, and the runner's own sources have no packages for arm64.
      - if: steps.release.outputs.missing && vars.KRAKEND_IMAGES
        run: |
          debian=$RUNNER_TEMP/debian
          mkdir "$debian"
          docker run --rm --volume "$debian:/out" debian:bookworm \
            cp /etc/apt/sources.list.d/debian.sources /usr/share/keyrings/debian-archive-keyring.gpg /out
          sed -i "s|^Signed-By:.*|Signed-By: $debian/debian-archive-keyring.gpg|" "$debian/debian.sources"
          printf 'Dir::Etc::SourceList "%s";\nDir::Etc::SourceParts "-";\n' "$debian/debian.sources" >"$debian/apt.conf"
          echo "APT_CONFIG=$debian/apt.conf" >>"$GITHUB_ENV"
      - if: steps.release.outputs.missing
        env:
          TOKEN: ${{ github.token }}
          KRAKEND_IMAGES: ${{ vars.KRAKEND_IMAGES }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          env -u TOKEN make publish VERSION="$TAG" REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}"
          cat dist/SHA256SUMS dist/binnacle_*_digests.txt >"$RUNNER_TEMP/subjects.txt"
      - if: steps.release.outputs.missing
        uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: ${{ runner.temp }}/subjects.txt
      - if: steps.release.outputs.missing
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          prerelease=false
          if [[ $TAG == *-* ]]; then prerelease=true; fi
          gh release create "$TAG" dist/* --verify-tag --title "Binnacle ${TAG#v}" --notes-file dist/RELEASE-NOTES.md --prerelease="$prerelease"
