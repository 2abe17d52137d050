#!/bin/sh
# Writes a backup and then deletes all but the newest files. A failed one deletes no backup.
#   backup.sh DIRECTORY FILES-TO-KEEP TIMEOUT-MS [FLAG...]
set -eu
mkdir -p "$1"
cd "$1"
keep=$2 timeout=$3
shift 3
# A backup that was killed leaves its partial file, which would fill the disk in time.
find . -maxdepth 1 -name '????????T??????Z.backup.partial' -mtime +0 -print -delete
cashe backup "$(date -u +%Y%m%dT%H%M%SZ).backup" --timeout="$timeout" "$@"
printf '%s\n' ????????T??????Z.backup | sort -r | tail -n "+$((keep + 1))" | while read -r old; do
  rm -v -- "$old"
done
