#!/bin/sh
# Installs the directory that `cashe init` wrote for this host, and starts the node. Run it as root.
# A running node gets only its certificates and backup settings, which need no restart.
#   --restart  also install the program, configuration and units of a running node, and restart it
#   --force    install even if the files do not fit the node that is installed here
#   --clean    after a success, delete the key and the token from this copy of the directory
set -eu
umask 022
cd "$(dirname "$0")"
# The units find Node.js only in these directories.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
etc=/etc/cashe
units=/etc/systemd/system

fail() {
  echo "install.sh: $1" >&2
  exit 1
}

# Succeeds if a CA in the file $1 has signed a certificate in the file $2.
trusts() {
  node -e '
    const [cas, chain] = process.argv.slice(1).map((file) =>
      (require("node:fs").readFileSync(file, "latin1").match(/-+BEGIN CERTIFICATE-+[^-]+-+END CERTIFICATE-+/g) ?? [])
        .map((pem) => new (require("node:crypto").X509Certificate)(pem)));
    process.exit(chain.some((one) => cas.some((ca) => one.verify(ca.publicKey))) ? 0 : 1);' "$1" "$2" 2>/dev/null
}

check_installed_node() {
  # systemd allows quotes, spaces and CRLF, and takes the last assignment.
  installed=$(tr -d " \t\r\"'" <$etc/node.env | sed -n 's/^CASHE_NODE_ID=//p' | tail -n 1)
  [ "$installed" = "$NODE_ID" ] || fail "this host is node $installed, but the files are for $NODE_ID"
  # Damaged files may be replaced by any.
  trusts $etc/ca.crt $etc/node.crt || return 0
  trusts $etc/ca.crt node.crt && trusts ca.crt $etc/node.crt ||
    fail 'the new and the installed certificates do not trust each other: the files are for another cluster, or this host has missed a step of a CA rotation; --force installs them anyway. If you have lost the directory of this cluster, see docs/operating/recovery.md instead'
}

check_data_dir() {
  installed=$(sed -n 's/^RequiresMountsFor=//p' $units/cashe.service.d/host.conf 2>/dev/null || true)
  # A node that was installed by hand has no host.conf.
  if [ -z "$installed" ] && [ -d /var/lib/cashe/wal ]; then installed=/var/lib/cashe; fi
  [ -z "$installed" ] || [ "$installed" = "$DATA_DIR" ] || [ "$installed" -ef "$DATA_DIR" ] ||
    fail "the data directory would change from $installed to $DATA_DIR; to move it, stop the node, copy its data there, and pass --force"
}

# Renames the file $1 into place, because a running node reloads it. $2 is its mode.
put() {
  install -m "${2:-640}" -g cashe "$1" "$etc/$1.new"
  sync "$etc/$1.new"
  mv -f "$etc/$1.new" "$etc/$1"
  sync $etc
}

# Each build has its own directory, so that an upgrade never changes the files of a running node.
install_program() {
  target=/opt/cashe/$PROGRAM
  if [ ! -d "$target" ]; then
    rm -rf "$target.new"
    mkdir -p "$target.new"
    tar -xzf program.tgz -C "$target.new" --no-same-owner
    chmod -R a+rX,go-w "$target.new"
    # A later run trusts a directory of this name to be complete.
    sync -f "$target.new"
    mv "$target.new" "$target"
  fi
  ln -sfn "$target" /opt/cashe/current
}

install_node() {
  [ -z "$PROGRAM" ] || install_program
  put cashe.yaml
  put node.env
  install -d -m 700 -o cashe -g cashe "$DATA_DIR"
  install -m 644 systemd/* $units
  set -- $(systemctl --version)
  mkdir -p $units/cashe.service.d
  {
    printf '# install.sh overwrites this file.\n[Unit]\nRequiresMountsFor=%s\n' "$DATA_DIR"
    [ "$2" -ge 246 ] || printf '[Service]\nType=exec\n'
  } >$units/cashe.service.d/host.conf
  systemctl daemon-reload
  systemctl enable cashe
  sync -f /opt/cashe/current $units
  systemctl restart cashe || {
    journalctl -u cashe -p warning -n 5 -o cat --no-pager >&2 || true
    fail "node $NODE_ID did not start; see journalctl -u cashe"
  }
  echo "node $NODE_ID has started"
}

restart=no force=no clean=no
for flag; do
  case $flag in
    --restart) restart=yes ;;
    --force) force=yes ;;
    --clean) clean=yes ;;
    *) fail "unknown option $flag; the options are --restart, --force and --clean" ;;
  esac
done
. ./install.env

[ "$(id -u)" = 0 ] || fail 'run this as root'
command -v systemctl >/dev/null || fail 'this host has no systemd'
node -e 'const [a, b] = process.versions.node.split("."); process.exit(a * 1000 + +b < (a > 20 ? 22012 : 20019) ? 1 : 0)' ||
  fail 'Cashe needs Node.js 20.19, or 22.12 or newer, in /usr/bin or /usr/local/bin'
[ -n "$PROGRAM" ] || [ -x /opt/cashe/current/node_modules/.bin/cashe ] ||
  fail 'Cashe is not in /opt/cashe/current; run cashe init without --no-program'
[ -f node.key ] || fail 'node.key is missing, as after --clean; copy the directory again'
trusts ca.crt node.crt || fail 'ca.crt is empty or has not signed node.crt; copy the directory again'
[ $force = yes ] || [ ! -f $etc/node.env ] || check_installed_node
systemctl is-active --quiet cashe || restart=yes
[ $force = yes ] || [ $restart = no ] || check_data_dir

id cashe >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin cashe
install -d -m 750 -g cashe $etc
for file in ca.crt node.key node.crt; do put $file; done
[ ! -f ca.crl ] || put ca.crl

if [ $restart = no ]; then
  echo "node $NODE_ID keeps running, and loads its certificates; other changes need --restart"
else
  install_node
fi

if [ "$BACKUPS" = on ]; then
  [ ! -f $etc/backup.env ] || grep '^CASHE_TOKEN=' backup.env | grep -qxFf - $etc/backup.env ||
    echo 'the backup token has changed. Unless the cluster knows it, backups fail until you run "cashe access token add backup > cluster/backup.token" and "cashe init", and install this host again'
  put backup.env 600
  systemctl enable --now cashe-backup.timer
  sync -f $units
elif [ "$BACKUPS" = off ] && [ -f $etc/backup.env ]; then
  systemctl disable --now cashe-backup.timer
  rm -f $etc/backup.env backup.env
fi

# The cluster's own directory, two levels up, has the originals.
[ $clean = no ] || [ -f ../../admin.env ] || rm -f node.key backup.env
