# The .deb and .rpm packages. "go run ./deploy/release" runs nfpm with this file in a directory
# that contains the unpacked release archive, and sets the variables.
name: hawser
arch: ${PACKAGE_ARCH}
version: ${PACKAGE_VERSION}
section: net
priority: optional
maintainer: The hawser authors
license: Apache-2.0
description: |
  Clustered WebSocket server
  hawser holds the WebSocket connections of an application's users and delivers
  the messages that its backend publishes.
recommends: [ca-certificates]

contents:
  - {src: hawser, dst: /usr/bin/hawser}
  - {src: deploy/systemd/hawser.service, dst: /usr/lib/systemd/system/hawser.service}
  - {src: deploy/packages/needrestart.conf, dst: /etc/needrestart/conf.d/hawser.conf, type: config|noreplace}
  - {src: LICENSE, dst: /usr/share/hawser/LICENSE}
  - {src: LICENSES-THIRD-PARTY.txt, dst: /usr/share/hawser/LICENSES-THIRD-PARTY.txt}
  - {src: README.md, dst: /usr/share/hawser/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/hawser/CHANGELOG.md}
  - {src: .github, dst: /usr/share/hawser/.github, type: tree}
  - {src: actors, dst: /usr/share/hawser/actors, type: tree}
  - {src: cluster, dst: /usr/share/hawser/cluster, type: tree}
  - {src: sim, dst: /usr/share/hawser/sim, type: tree}
  - {src: tests, dst: /usr/share/hawser/tests, type: tree}
  - {src: edge, dst: /usr/share/hawser/edge, type: tree}
  - {src: proto, dst: /usr/share/hawser/proto, type: tree}
  - {src: deploy, dst: /usr/share/hawser/deploy, type: tree}

scripts:
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

overrides:
  deb:
    depends: [passwd] # provides useradd
  rpm:
    depends: [/usr/sbin/useradd]

rpm:
  buildhost: localhost # keeps the package reproducible
