#!/bin/sh
# Without seedbed: PREFIX=... sh reproducer.sh. Shows that only the .dat file is synced, and then drops the unsynced end of the index, as a power failure may.
d=$(mktemp -d); mkdir $d/m $d/v; weed=$PREFIX/bin/weed
$weed master -mdir=$d/m -ip=127.0.0.1 -port=19433 2>/dev/null & master=$!
volume="$weed volume -dir=$d/v -ip=127.0.0.1 -port=18180 -mserver=127.0.0.1:19433 -max=1"
strace -fy -e trace=write,pwrite64,fsync,fdatasync -o $d/calls sh -c "echo \$\$ >$d/pid; exec $volume" 2>/dev/null & tracer=$!
until fid=$(curl -s '127.0.0.1:19433/dir/assign?count=3' | grep -oP '"fid":"\K[^"]+'); do sleep 1; done
for n in 1 2; do curl -s -X PUT -H 'Content-Type: text/plain' -d value-$n "127.0.0.1:18180/${fid}_$n?fsync=true"; echo; done
kill -9 $(cat $d/pid); wait $tracer
grep -E '\.(dat|idx)>|201 Created' $d/calls | cut -c1-110
truncate -s 16 $d/v/*.idx
$volume 2>$d/log & server=$!
sleep 8
for n in 1 2; do curl -s -w " GET $n: %{http_code}\n" 127.0.0.1:18180/${fid}_$n; done
curl -s -X PUT -d value-3 "127.0.0.1:18180/${fid}?fsync=true"; echo
grep -iE 'integrity|truncat|actual' $d/log

# A new volume's first eight bytes are not synced either. If they come back as zeros, no volume is served.
kill -9 $server; head -c 8 /dev/zero >$d/v/99.dat; : >$d/v/99.idx
timeout 20 $volume 2>&1 | grep 'Unsupported volume'
kill -9 $master; rm -rf $d
