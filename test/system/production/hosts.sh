#!/usr/bin/env bash
# Creates the empty hosts cashe0 to cashe3, and runs a script on a workstation beside them. Each host
# has its own network namespace, /etc, /mnt, /opt and /var/lib. The network has no route to the outside,
# and every process ends with the script.
#   hosts.sh DIRECTORY NODE-BINARY SCRIPT
set -euo pipefail

if (($$ != 1)); then
  user=()
  ((EUID == 0)) || user=(--map-root-user)
  export HAS_USERS=$((EUID == 0))
  exec unshare "${user[@]}" --net --mount --pid --fork --kill-child --mount-proc bash "$0" "$@"
fi

export HOSTS=$1
mkdir -p "$HOSTS"/etc/systemd/system
cp -r "$(dirname "$0")/bin" "$HOSTS/bin"
touch "$HOSTS/bin/node"
mount --bind "$2" "$HOSTS/bin/node"
PATH=$HOSTS/bin:$PATH:/usr/sbin:/sbin

echo 'root:x:0:0::/:/bin/sh' >"$HOSTS/etc/passwd"
echo 'root:x:0:' >"$HOSTS/etc/group"
printf '%s: files\n' passwd group hosts >"$HOSTS/etc/nsswitch.conf"
printf '%s\n' '127.0.0.1 localhost' >"$HOSTS/etc/hosts"
for n in {0..3}; do echo "10.0.0.1$n cashe$n"; done >>"$HOSTS/etc/hosts"
mount --bind "$HOSTS/etc/hosts" /etc/hosts

ip link set lo up
ip link add name switch up type bridge
ip address add 10.0.0.1/24 dev switch

for n in 0 1 2 3; do
  home=$HOSTS/cashe$n
  mkdir -p "$home"/{mnt,opt,run,var/lib,var/log}
  cp -r "$HOSTS/etc" "$home/etc"
  # The process keeps the host's namespaces alive.
  read -r pid < <(unshare --net --mount sh -ec '
    mount --rbind "$HOSTS/bin" /usr/local/bin
    for path in mnt opt var/lib var/log run etc; do mount -n --bind "$0/$path" "/$path"; done
    echo $$ && exec sleep infinity' "$home")
  echo "$pid" >"$home/pid"
  ip link add name "port$n" type veth peer name eth0 netns "$pid"
  ip link set "port$n" master switch up
  ssh "cashe$n" "ip link set lo up && ip link set eth0 up && ip address add 10.0.0.1$n/24 dev eth0"
done

bash -eu "$3" || {
  tail -n 10 "$HOSTS"/*/var/log/*.log >&2
  exit 1
}
