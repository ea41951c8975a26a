#!/usr/bin/env bash
# nats-server 2.10.27: a server that loses a start-up race drops every Raft message that it sends, until its next restart.
#
# setSystemAccount (server.go) starts Raft's sender before it stores the system account. The sender (sendq.go) reads the
# account once, and ignores the error if there is none yet. This script forces that order with a delay before the store.
#
# Seen without the delay, in 876 starts of three servers on two busy cores: one mute server 58 times, and two mute servers twice.
# Seen with the delay:
#   0 mute: leader with 2 followers
#   1 mute: leader with 1 followers
#   2 mute: no leader
#
# Needs Go, curl, python3 and the ports 14221 to 14243. Fails when the behaviour has changed.
set -euo pipefail
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT
cd "$folder"
module=github.com/nats-io/nats-server/v2@v2.10.27
go mod download "$module"
cp -r "$(go env GOMODCACHE)/$module" source
chmod -R u+w source
sed -i.orig 's|s.sysAcc.Store(acc)|if os.Getenv("MUTE") == "1" { time.Sleep(50 * time.Millisecond) }; &|' source/server/server.go
# The other servers must win the race.
sed -i.orig 's|c.registerWithAccount(s.SystemAccount())|if os.Getenv("MUTE") != "1" { time.Sleep(50 * time.Millisecond) }; &|; s|"sync"|&; "os"; "time"|' source/server/sendq.go
(cd source && CGO_ENABLED=0 go build -o ../nats-server .)

expected=("leader with 2 followers" "leader with 1 followers" "no leader")
for mute in 0 1 2; do
  for n in 1 2 3; do
    MUTE=$((n <= mute)) ./nats-server -js -sd "store-$mute-$n" -n "nats-$n" -a 127.0.0.1 -p "1422$n" -m "1423$n" -l "nats-$n.log" \
      --cluster_name demo --cluster "nats://127.0.0.1:1424$n" \
      --routes nats://127.0.0.1:14241,nats://127.0.0.1:14242,nats://127.0.0.1:14243 &
  done
  sleep 20 # Two elections of at most 9 s each.
  seen=$(for n in 1 2 3; do curl -fsS "http://127.0.0.1:1423$n/jsz" | tr -d '\n'; echo; done | python3 -c '
import json, sys
groups = [json.loads(line)["meta_cluster"] for line in sys.stdin]
followers = max(len(group.get("replicas", [])) for group in groups)
print(f"leader with {followers} followers" if any("leader" in group for group in groups) else "no leader")')
  echo "$mute mute: $seen"
  [ "$seen" = "${expected[mute]}" ]
  kill $(jobs -p)
  wait
done
