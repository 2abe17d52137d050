#!/bin/sh
# Copies the examples of one language into a directory, with generated stubs and the service config.
set -eu
usage='usage: prepare.sh go|python DIRECTORY'
language=${1:?$usage}
out=${2:?$usage}
root=$(dirname "$0")/../..

case $language in
  go) set -- protoc --go_out="$out" --go-grpc_out="$out" ;;
  python)
    if python3 -c 'import grpc_tools' 2>/dev/null; then
      set -- python3 -m grpc_tools.protoc
    elif plugin=$(command -v grpc_python_plugin); then
      set -- protoc --plugin=protoc-gen-grpc_python="$plugin"
    else
      echo 'prepare.sh: no generator for Python stubs; run: pip install grpcio-tools' >&2 && exit 1
    fi
    set -- "$@" --python_out="$out" --grpc_python_out="$out"
    ;;
  *) echo "$usage" >&2 && exit 2 ;;
esac
mkdir -p "$out"
"$@" --proto_path="$root/proto" cashe/v1/kv.proto cashe/v1/data.proto cashe/v1/lock.proto
cp "$root/examples/grpc/$language"/*.* "$root/proto/grpc-service-config.json" "$out"
