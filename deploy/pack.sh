#!/usr/bin/env bash
# pack.sh builds hawser-linux-ARCH.tar.gz for deploy/cloud-init/user-data.yml and prints its
# checksum. To build a complete release instead, run "go run ./deploy/release".
#
#   deploy/pack.sh [ARCH…]     the default is amd64 arm64
#
# Environment:
#   OUT      the output directory; the default is the current directory
#   BINARY   a prebuilt binary to pack, for a single ARCH; by default the script builds one
set -euo pipefail
OUT=$(cd "${OUT:-.}" && pwd)
BINARY=${BINARY:+$(realpath "$BINARY")}
[ $# -gt 0 ] || set -- amd64 arm64
cd "$(dirname "${BASH_SOURCE[0]}")/.."
platforms=$(printf ',linux/%s' "$@")
exec go run ./deploy/release -images=false -packages=false -out "$OUT" -platforms "${platforms#,}" -binary "$BINARY"
