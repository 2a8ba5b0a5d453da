# shellcheck shell=bash
# The parts that `run` and `check` share.

# They use $SEEDBED, the release build of this clone, or an installed seedbed.
seedbed=${SEEDBED:-$(realpath -e ../../../target/release/seedbed 2>/dev/null || echo seedbed)}
if ! type "$seedbed" >/dev/null 2>&1; then
    echo "seedbed is not built: run \`cargo build --release\` in the root of the clone" >&2
    exit 2
fi
tools=$(realpath -m ../../../target/tools)
usual_path=$PATH

all_examples() { printf '%s\n' */*.json | grep -v ^results/ | sed 's/\.json$//'; }

# Runs a test of the machine. If it fails, prints the name for `.ci/install`, and exits.
require() {
    if "${@:2}" >/dev/null 2>&1; then return; fi
    echo "this example needs $1: install it with \`.ci/install $1\`" >&2
    exit 2
}

# Builds the clients of all stores. One set of features lets cargo keep a single build.
build_stores() {
    cargo build --locked --quiet --all-features --manifest-path stores/Cargo.toml \
        --target-dir stores/target
}

# Checks that the programs of an example are installed, and sets `allowed` to their options.
require_programs() {
    # Each example gets its own PATH, because Valkey's folder also has a `redis-server`.
    PATH=$usual_path
    case $1 in
    etcd/*)
        PATH=$PATH:$tools/etcd-3.4.16/bin
        require etcd type etcd
        case $1 in etcd/lost-write | etcd/upgrade) require etcd-3.4.16 type etcd-3.4.16 ;; esac
        allowed=(--allow-run etcd --allow-run etcd-3.4.16)
        ;;
    redis/*)
        require redis-server type redis-server
        if [ "$1" = redis/failover ]; then require redis-server /usr/bin/python3 -c 'import redis'; fi
        allowed=(--allow-run redis-server --allow-run ./redis/client.py)
        ;;
    zookeeper/*)
        require zookeeper test -f /usr/share/java/zookeeper.jar
        require zookeeper /usr/bin/python3 -c 'import kazoo'
        allowed=(--allow-run java --allow-run ./zookeeper/client.py)
        ;;
    sqlite/*)
        require python3 /usr/bin/python3 -c 'import sqlite3'
        allowed=(--allow-run ./sqlite/client.py)
        ;;
    leveldb/*)
        require leveldb /usr/bin/python3 -c 'import ctypes; ctypes.CDLL("libleveldb.so.1d")'
        allowed=(--allow-run ./leveldb/client.py)
        ;;
    rocksdb/*)
        PATH=$tools/rocksdb/bin:$PATH
        require python3 type /usr/bin/python3
        require rocksdb test -f "$tools/rocksdb/lib/librocksdb.so.11"
        allowed=(--allow-run ./leveldb/client.py)
        ;;
    valkey/*)
        PATH=$tools/valkey/bin:$PATH
        require python3 type /usr/bin/python3
        require valkey type valkey-server
        allowed=(--allow-run valkey-server --allow-run ./valkey/client.py)
        ;;
    mosquitto/*)
        PATH=$tools/mosquitto/bin:$tools/mosquitto/sbin:$PATH
        require mosquitto type mosquitto
        require mosquitto /usr/bin/python3 -c 'import paho.mqtt'
        allowed=(--allow-run mosquitto --allow-run ./mosquitto/client.py)
        ;;
    duckdb/* | lmdb/*)
        require python3 type /usr/bin/python3
        require "${1%/*}" test -d "$tools/${1%/*}/${1%/*}"
        allowed=(--allow-run "./${1%/*}/client.py")
        ;;
    fjall/* | jammdb/* | okaywal/* | persy/* | redb/* | sled/*)
        build_stores
        PATH=$PWD/stores/target/debug:$PATH
        allowed=(--allow-run "${1%/*}-client")
        ;;
    esac
}
