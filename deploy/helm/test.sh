#!/usr/bin/env bash
# Tests the chart's behaviour: installs it on a real Kubernetes control plane, runs its pods with
# runc, and restarts, scales and damages the cluster under a load whose results are checked.
#   npm run build && deploy/helm/test.sh [PATTERN]
# The pattern selects scenarios by title; the first and the last always run.
# Prints one line per scenario and `N passed, N failed`. It stops at the first failure and names the
# directory with the logs. Exit codes: 0 passed, 1 failed, 3 not run.
# docs/contributing/tests.md#deployments describes the setup.
set -euo pipefail
cd "$(dirname "$0")/../.."

not_run() {
  echo "helm/test.sh: NOT RUN: $1" >&2
  exit 3
}

((EUID == 0)) || not_run 'only root can run the containers'
for program in etcd kube-apiserver kube-controller-manager kubectl helm runc ip openssl curl \
  celery php ruby; do
  command -v "$program" >/dev/null || not_run "there is no $program"
done
[[ -e packages/cli/dist/main.js ]] || not_run 'there is no build: run npm run build'

export APPLICATIONS=$PWD/.tsbuild/applications
mkdir -p "$APPLICATIONS"
cp -rT test/system/redis-libraries "$APPLICATIONS"
(cd "$APPLICATIONS" && npm ci --omit=optional --prefer-offline >/dev/null)

# The namespaces cut the test off from the machine's network, and its processes, mounts and
# interfaces disappear with them.
exec unshare --net --mount --pid --fork --kill-child=SIGTERM --mount-proc \
  node deploy/helm/test/scenarios.mjs "$@"
