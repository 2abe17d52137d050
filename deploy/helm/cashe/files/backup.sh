#!/bin/sh
# Writes a backup and then deletes all but the newest files. A failed one deletes no backup.
#   backup.sh DIRECTORY FILES-TO-KEEP TIMEOUT-MS
set -eu
mkdir -p "$1"
cd "$1"
# A backup that was killed leaves its partial file, which would fill the disk in time.
find . -maxdepth 1 -name '????????T??????Z.backup.partial' -mtime +0 -print -delete
cashe backup "$(date -u +%Y%m%dT%H%M%SZ).backup" --timeout="$3"
printf '%s\n' ????????T??????Z.backup | sort -r | tail -n "+$(($2 + 1))" | while read -r old; do
  rm -v -- "$old"
done
