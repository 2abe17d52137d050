#!/usr/bin/env bash
# Runs etcd, kube-apiserver and kube-controller-manager on loopback until standard input closes.
#   unshare --net control-plane.sh DIRECTORY
# The ports are fixed, so it needs its own network namespace. It writes DIRECTORY/kubeconfig and
# the logs, and prints `ready`.
set -euo pipefail
cd "$1"
readonly server=https://127.0.0.1:6443
readonly ready_seconds_max=120
pids=()
trap 'kill -KILL "${pids[@]}" 2>/dev/null; wait 2>/dev/null' EXIT

start() {
  "$@" >"$1.log" 2>&1 &
  pids+=($!)
}

ip link set lo up
token=$(openssl rand -hex 16)
echo "$token" >token
echo "$token,admin,admin,system:masters" >tokens.csv
openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
cat >kubeconfig <<END
apiVersion: v1
kind: Config
clusters: [{ name: test, cluster: { server: "$server", certificate-authority: apiserver.crt } }]
users: [{ name: test, user: { token: "$token" } }]
contexts: [{ name: test, context: { cluster: test, user: test } }]
current-context: test
END
chmod 600 kubeconfig

start etcd --data-dir=etcd --heartbeat-interval=10 --election-timeout=100 \
  --listen-client-urls=http://127.0.0.1:2379 --advertise-client-urls=http://127.0.0.1:2379
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 \
  --advertise-address=127.0.0.1 --endpoint-reconciler-type=none --cert-dir=. \
  --token-auth-file=tokens.csv --authorization-mode=RBAC --service-cluster-ip-range=10.96.0.0/24 \
  --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key \
  --service-account-issuer=https://kubernetes.default.svc

until curl --silent --fail --noproxy '*' --cacert apiserver.crt --output /dev/null \
  --header "authorization: Bearer $token" "$server/readyz"; do
  if ((SECONDS > ready_seconds_max)) || ! kill -0 "${pids[0]}" || ! kill -0 "${pids[1]}"; then
    tail -n 5 etcd.log kube-apiserver.log >&2
    exit 1
  fi
  sleep 0.2
done

controllers=statefulset,job,disruption,serviceaccount,root-ca-cert-publisher
controllers+=,garbagecollector,pvc-protection
start kube-controller-manager --kubeconfig=kubeconfig --root-ca-file=apiserver.crt \
  --leader-elect=false --secure-port=0 --controllers="$controllers"
echo ready
cat >/dev/null
