#!/bin/sh
# Writes what is generated: code from proto/, and development certificates.
set -eu
umask 022
cd "$(dirname "$0")"

usage() {
  cat <<'TEXT'
usage: ./gen.sh                  proto, then certs
       ./gen.sh proto            all code that is generated from proto/
       ./gen.sh certs [--renew]  a development CA and certificates in certs/
       ./gen.sh certs --revoke FILE  put a certificate on the list certs/ca.crl
       ./gen.sh baseline         accept the present proto/ as what must not be broken
       ./gen.sh --check          lint, breaking changes and drift; changes nothing
TEXT
}

fail() {
  echo "gen.sh: $1" >&2
  exit 1
}

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
trap 'exit 1' HUP INT TERM

# --- proto --------------------------------------------------------------------------------------

buf() {
  [ -x node_modules/.bin/buf ] || fail 'buf is missing; run npm ci first'
  node_modules/.bin/buf "$@"
}

generate_proto() { # $1: directory that stands for the repository root
  buf build --as-file-descriptor-set -o "$scratch/descriptor.binpb"
  node packages/proto/scripts/generate-proto.mjs "$scratch/descriptor.binpb" "$1/packages/proto/src"
  node scripts/generators/generate-languages.mjs "$scratch/descriptor.binpb" "$1/packages"
  buf build proto --as-file-descriptor-set -o "$scratch/descriptor.json"
  node scripts/generators/generate-client.mjs "$scratch/descriptor.json" "$1/packages"
  node packages/server/scripts/generate-rest.mjs "$scratch/descriptor.json" "$1/packages/server/src/frontends/rest/gen"
  node scripts/generators/generate-codecs.mjs "$scratch/descriptor.json" "$1/packages"
}

build_baseline() { # $1: image file
  buf build proto --exclude-source-info -o "$1"
}

check_proto() {
  buf lint
  buf breaking proto --against proto/baseline.binpb
  generate_proto "$scratch/check"
  for part in $(cd "$scratch/check" && find packages -type d \( -name gen -o -name v1 \)) packages/proto/src; do
    diff -rq -x __pycache__ "$scratch/check/$part" "$part" >&2 ||
      fail "$part is not what proto/ generates; run ./gen.sh proto"
  done
}

# --- certs --------------------------------------------------------------------------------------

renew=no

# True when certificate $1 belongs to key $2, was signed by the present CA and has 30 days left.
# "Field Type" marks a key with explicit curve parameters, which TLS libraries reject.
is_good() {
  [ -f "$1" ] && [ -f "$2" ] &&
    openssl x509 -in "$1" -noout -checkend 2592000 >/dev/null 2>&1 &&
    ! openssl x509 -in "$1" -noout -text | grep -q 'Field Type:' &&
    openssl verify -CAfile certs/ca.crt "$1" >/dev/null 2>&1 &&
    [ "$(openssl x509 -in "$1" -noout -pubkey)" = "$(openssl pkey -in "$2" -pubout 2>/dev/null)" ]
}

names_of() { # $1: certificate
  openssl x509 -in "$1" -noout -text | sed -n '/Subject Alternative Name/{n;p;}'
}

# LibreSSL writes explicit curve parameters unless it is asked for the name.
new_key() { # $1: file
  (umask 077 && openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 \
    -pkeyopt ec_param_enc:named_curve -out "$1")
}

# Files arrive by rename and close together: a running node reloads them whenever they change.
install_pair() { # $1: name
  cp "$scratch/$1.crt" "certs/.$1.crt.new"
  (umask 077 && cp "$scratch/$1.key" "certs/.$1.key.new")
  mv -f "certs/.$1.key.new" "certs/$1.key"
  mv -f "certs/.$1.crt.new" "certs/$1.crt"
  echo "certs/$1.crt"
}

make_ca() {
  if is_good certs/ca.crt certs/ca.key; then return; fi
  cat >"$scratch/ca.cnf" <<'CNF'
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = Cashe development CA
[extensions]
basicConstraints = critical, CA:TRUE, pathlen:0
keyUsage = critical, keyCertSign, cRLSign
subjectKeyIdentifier = hash
CNF
  new_key "$scratch/ca.key"
  openssl req -x509 -new -sha256 -days 3650 -config "$scratch/ca.cnf" -key "$scratch/ca.key" \
    -out "$scratch/ca.crt"
  install_pair ca
}

make_leaf() { # $1: file name  $2: role  $3: id  $4: extension template
  case "$3" in *[!A-Za-z0-9._-]*) fail "node id $3 may only contain A-Z a-z 0-9 . _ -" ;; esac
  new_key "$scratch/$1.key"
  printf '[req]\ndistinguished_name = name\nprompt = no\n[name]\nO = %s\nCN = %s\n' "$2" "$3" \
    >"$scratch/$1.cnf"
  openssl req -new -config "$scratch/$1.cnf" -key "$scratch/$1.key" -out "$scratch/$1.csr"
  # LibreSSL does not expand environment variables in configuration files.
  sed -e "s/@ROLE@/$2/g" -e "s/@ID@/$3/g" "$4" >"$scratch/$1.ext"
  openssl x509 -req -sha256 -days 365 -in "$scratch/$1.csr" \
    -CA certs/ca.crt -CAkey certs/ca.key -set_serial "0x01$(openssl rand -hex 15)" \
    -extfile "$scratch/$1.ext" -out "$scratch/$1.crt" 2>"$scratch/log" || fail "$(cat "$scratch/log")"
  # The new certificate shows which names the template asks for now.
  if [ "$renew" = no ] && is_good "certs/$1.crt" "certs/$1.key" &&
    [ "$(names_of "certs/$1.crt")" = "$(names_of "$scratch/$1.crt")" ]; then return; fi
  install_pair "$1"
}

generate_certs() {
  command -v openssl >/dev/null 2>&1 ||
    fail 'openssl is missing; install it (Debian: apt-get install openssl) for ./gen.sh certs'
  make_ca
  # node0 to node2 are the ids in minicache's node lists.
  for id in ${CASHE_NODES:-cashe0 cashe1 cashe2 cashe3 node0 node1 node2}; do
    make_leaf "$id" node "$id" certs/server-ext.cnf
  done
  make_leaf client client dev certs/client-ext.cnf
  make_leaf admin admin dev certs/client-ext.cnf
}

# Adds certificate $1 to those that certs/ca.crl names.
revoke_cert() {
  [ -f "$1" ] || fail "$1 is missing: name the certificate that is to be revoked"
  touch certs/revoked.txt
  cat >"$scratch/crl.cnf" <<'CNF'
[ca]
default_ca = development
[development]
database = certs/revoked.txt
default_md = sha256
default_crl_days = 30
unique_subject = no
CNF
  authority() {
    openssl ca -config "$scratch/crl.cnf" -cert certs/ca.crt -keyfile certs/ca.key "$@" \
      2>"$scratch/log" || fail "$(cat "$scratch/log")"
  }
  authority -revoke "$1"
  authority -gencrl -out certs/.ca.crl.new
  mv -f certs/.ca.crl.new certs/ca.crl
  echo certs/ca.crl
}

case "$*" in
  '')
    generate_proto .
    generate_certs
    ;;
  proto) generate_proto . ;;
  certs) generate_certs ;;
  'certs --renew')
    renew=yes
    generate_certs
    ;;
  'certs --revoke '?*) revoke_cert "$3" ;;
  baseline) build_baseline proto/baseline.binpb ;;
  --check) check_proto ;;
  --help | -h) usage ;;
  *)
    usage >&2
    exit 2
    ;;
esac
