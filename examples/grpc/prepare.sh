#!/bin/sh
# Copies the examples of one language into a directory, with generated stubs and the service config.
set -eu
usage='usage: prepare.sh go|python DIRECTORY'
language=${1:?$usage}
out=${2:?$usage}
root=$(dirname "$0")/../..

case $language in
  go) set -- --go_out="$out" --go-grpc_out="$out" ;;
  python)
    set -- --python_out="$out" --grpc_python_out="$out" \
      --plugin=protoc-gen-grpc_python="$(command -v grpc_python_plugin)"
    ;;
  *) echo "$usage" >&2 && exit 2 ;;
esac
mkdir -p "$out"
protoc --proto_path="$root/proto" "$@" cashe/v1/kv.proto cashe/v1/data.proto cashe/v1/lock.proto
cp "$root/examples/grpc/$language"/*.* "$root/proto/grpc-service-config.json" "$out"
