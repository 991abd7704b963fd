#!/bin/sh
# A day of somebody who has run Ganeti for years, in the commands that they know. Ends at the first that does not do what
# it did there. PATH has links to the gnt- programs.
set -eu

is() { [ "$2" = "$3" ] || { echo "$1: $2, expected $3" >&2; exit 1; }; }
# Runs a command that must end with a certain status.
status() { wanted=$1; shift; got=0; "$@" >/dev/null 2>&1 </dev/null || got=$?; is "status of $*" "$got" "$wanted"; }
field() { gnt-instance list --no-headers -o "$2" "$1"; }

# Morning: is everybody well, and who is the master?
gnt-cluster verify
master=$(gnt-cluster getmaster)
is 'the master among the nodes' "$(gnt-node list --no-headers -o name,role | awk '$2 == "M" { print $1 }')" "$master"
is 'the same in gnt-cluster info' "$(gnt-cluster info | awk -F': ' '/^Master node/ { print $2 }')" "$master"
for node in $(gnt-node list --no-headers -o name); do
  free=$(gnt-node list --no-headers --separator=: -o name,mfree "$node" | cut -d: -f2)
  [ "$free" -gt 0 ] || exit 1
done

# Two new guests; a third is only tried.
gnt-instance add -t sharedfile --disk 0:size=64m -B memory=64m -o noop -I hail --no-ip-check --no-name-check --tags=web web1
job=$(gnt-instance add -t file -s 64m -B memory=64m,vcpus=2 -o noop -n "$master" --submit db1)
gnt-job wait "$job"
is 'its job' "$(gnt-job list --no-headers --separator='|' -o id,status,summary "$job")" "$job|success|INSTANCE_CREATE(db1)"
gnt-instance add --dry-run -t file -s 64m -o noop db2
is 'all guests' "$(gnt-instance list --no-headers -o name | paste -sd,)" db1,web1
is 'by a filter' "$(gnt-instance list --no-headers -o name 'be/vcpus > 1 and status == "running"')" db1
is 'web1' "$(gnt-instance list --no-headers --separator=: -o status,oper_ram,disk.size/0 web1)" running:64:64
is 'in gnt-instance info' "$(gnt-instance info web1 | sed -n 's/^  State: .*actual state is //p')" up

# A host needs a new fan: everything off it, and nothing new there.
host=$(field web1 pnode)
gnt-node modify -D yes "$host"
gnt-node migrate -f "$host"
[ "$(field web1 pnode)" != "$host" ] || exit 1
is 'what is left there' "$(gnt-node list --no-headers -o pinst_cnt,role "$host" | awk '{ print $1 }')" 0
gnt-node modify -D no "$host"

# A guest gets more memory, at its next start.
gnt-instance modify -B maxmem=96m,minmem=96m db1
gnt-instance reboot -t full db1
is 'memory of db1' "$(field db1 oper_ram)" 96M
gnt-instance stop --tags --force-multiple web
is 'web1 after stop' "$(field web1 status)" ADMIN_down
gnt-instance start web1

# Tags, pauses, filters and old jobs.
gnt-instance add-tags db1 backup:daily
is 'a search' "$(gnt-cluster search-tags '^backup:' | awk '{ print $1 }')" /instances/db1
gnt-cluster watcher pause 1h
gnt-cluster watcher info | grep -q 'paused until'
is 'pauses' "$(gnt-instance why db1 | grep -c 'watcher is paused')" 1
gnt-cluster watcher continue
is 'pauses' "$(gnt-instance why db1 | grep -c 'watcher is paused')" 0
rule=$(gnt-filter add --action REJECT --predicates '[["opcode", ["==", "OP_ID", "OP_TEST_DELAY"]]]')
status 1 gnt-debug delay 0
gnt-filter delete "$rule"
gnt-debug delay 0
gnt-cluster queue drain
status 1 gnt-instance stop db1
gnt-cluster queue undrain
gnt-debug test-jobqueue
gnt-debug allocator -m allocate new1 | grep '"name":"new1"' >/dev/null
gnt-debug test-osparams --os-parameters-secret pin=4711 2>&1 | grep -q 'pin (4 characters)'
jobs=$(gnt-job list --no-headers -o id,status,summary)
gnt-job autoarchive all
is 'jobs left' "$(gnt-job list --no-headers | wc -l)" 0
is 'the archive' "$(gnt-job list --archived --no-headers -o id,status,summary)" "$jobs"
gnt-job info 1 | grep 'Status: success' >/dev/null
gnt-job watch 1
gnt-job list --archived -o ops | grep 'gnt:client:gnt-debug.*gnt:opcode:test_delay' >/dev/null

# A disk that was made larger by hand, and a still larger copy of it, which is tried with little memory.
gnt-instance add -t sharedfile -s 8m --file-storage-dir ssd -B memory=64m -o noop+odd --force-variant --no-start old
disk() { gnt-instance list --no-headers -o disk.paths "$1" | grep -o '/.*/ssd/[a-z0-9/-]*'; }
echo precious >>"$(disk old)"
gnt-cluster repair-disk-sizes old
gnt-backup export --noshutdown -n "$HERE" old
gnt-backup import --src-node "$HERE" --src-dir old -s 12m --no-nics --file-storage-dir ssd new
is 'the copy' "$(tr -d '\0' <"$(disk new)") $(wc -c <"$(disk new)")" 'precious 12582912'
gnt-instance rename --name-check --ip-check old 127.0.0.1 2>&1 | grep 'is already in use' >/dev/null
gnt-instance start -B memory=32m new
for _ in $(seq 100); do
  memory=$(gnt-instance list --no-headers --separator=: -o oper_ram,be/maxmem new)
  [ "$memory" != 32:64 ] || break
  sleep 0.2
done
is 'its memory' "$memory" 32:64

# Its disk outlives an instance, and goes to one that was only reserved at first.
gnt-instance modify --disk 0:name=data --disk add:size=8m --disk data:detach old
for name in old new; do gnt-instance remove -f "$name"; done
gnt-cluster modify --uid-pool 4000-4019,4100 --instance-communication-network talk
is 'the uid pool' "$(gnt-cluster info | sed -n 's/^ *uid pool: //p')" '4000-4019, 4100'
gnt-instance add --forthcoming -t sharedfile -s 8m -B memory=64m heir
is 'what is reserved' "$(gnt-instance list --no-headers -o name -F forthcoming)" heir
gnt-instance modify -c yes heir
is 'who communicates' "$(gnt-instance list --no-headers -o nic.ips heir | grep -o '169[0-9.]*')" 169.254.0.1
gnt-instance failover -f heir
is 'what verify says of both' "$(gnt-cluster verify 2>&1 | grep -E 'heir|belongs to no' || true)" ''
gnt-instance add --commit -o noop --no-start heir
gnt-instance modify --disk attach:name=data --disk 0:remove heir
is 'the inherited disk' "$(tr -d '\0' <"$(disk heir)")" precious
gnt-instance remove -f heir

# What scripts rely on when something is wrong.
status 1 gnt-instance info nosuch
status 2 gnt-instance list --nosuch
status 13 gnt-instance remove db1
status 14 gnt-instance list -o name,nosuch
status 1 gnt-node repair-storage "$HERE" lvm-vg xenvg

# Evening: this node leads from now on, and the guests go.
[ "$(gnt-cluster getmaster)" = "$HERE" ] || gnt-cluster master-failover
is 'volumes' "$(gnt-node volumes --no-headers)" ''
gnt-node list-storage --no-headers --separator='|' -o node,allocatable "$HERE" | grep -qx "$HERE|Y"
is 'the master by now' "$(gnt-cluster getmaster)" "$HERE"
gnt-instance remove -f db1
gnt-instance remove -f --submit web1
is 'the last job' "$(gnt-job list --no-headers -o summary | tail -1)" 'INSTANCE_REMOVE(web1)'
echo 'a good day'
