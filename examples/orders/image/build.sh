#!/bin/bash
# Usage: build.sh ARCHIVE
# Writes a PostgreSQL image in the format of `docker save`. Its files come from the installed Debian
# packages `postgresql` and `gosu`, so it needs no container engine, network or privileges.
set -euo pipefail
umask 022
archive=$(realpath "${1:?usage: build.sh ARCHIVE}")
here=$(dirname "$(realpath "$0")")
version=$(ls /usr/lib/postgresql | sort --numeric-sort | tail -1)
bin=/usr/lib/postgresql/$version/bin
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# The first layer has the programs, their libraries and their data.
programs=(
    /bin/{bash,chmod,chown,mkdir,rm,sh,sync} /usr/bin/{env,find,id,locale} /usr/sbin/gosu
    "$bin"/{initdb,pg_ctl,pg_isready,postgres,psql}
    /usr/lib/postgresql/"$version"/lib/{dict_snowball,plpgsql}.so
)
{
    printf '%s\n' "${programs[@]}" "/usr/share/postgresql/$version"
    printf '%s\n' /usr/lib/locale/C.utf8 /usr/share/zoneinfo/UTC
    # `ldd` fails for a static program.
    { ldd "${programs[@]}" 2>/dev/null || true; } | grep -oP '\s\K/\S+'
} | sort --unique | cut -c 2- >files
tar --create --file packages.tar --directory / --dereference --exclude man --files-from files

# The second layer has the user and the entry script. The data folder still belongs to root.
mkdir -p root/{docker-entrypoint-initdb.d,etc,run/postgresql,tmp,var/lib/postgresql/data}
chmod 1777 root/tmp
chmod 3777 root/run/postgresql
ln -s /run root/var/run
printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:999:999::/var/lib/postgresql:/bin/sh >root/etc/passwd
printf '%s\n' root:x:0: postgres:x:999: >root/etc/group
install -D "$here/entrypoint.sh" root/usr/local/bin/docker-entrypoint.sh
options=(--file setup.tar --directory root --sort name --mtime @0 --numeric-owner)
tar --create "${options[@]}" --owner 0 --group 0 --exclude ./run/postgresql .
tar --append "${options[@]}" --owner 999 --group 999 ./run/postgresql

digest() { sha256sum "$1" | cut -c -64; }
cat >config <<END
{
  "os": "linux",
  "architecture": "amd64",
  "config": {
    "Entrypoint": ["docker-entrypoint.sh"],
    "Cmd": ["postgres"],
    "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin:$bin", "PGDATA=/var/lib/postgresql/data"],
    "Volumes": {"/var/lib/postgresql/data": {}},
    "StopSignal": "SIGINT"
  },
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(digest packages.tar)", "sha256:$(digest setup.tar)"]}
}
END
config=$(digest config).json
mv config "$config"
cat >manifest.json <<END
[{"Config": "$config", "RepoTags": ["orders-postgres:latest"], "Layers": ["packages.tar", "setup.tar"]}]
END
tar --create --file "$archive" manifest.json "$config" packages.tar setup.tar
