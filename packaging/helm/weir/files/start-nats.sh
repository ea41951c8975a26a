# Usage: sh start-nats.sh --config FILE --name NAME
# Runs nats-server with the settings of FILE and the password of the Secret, and reloads it when the Secret changes.
set -eu
settings=$(cat "$2")
name=$4
secret=/var/run/secrets/nats
config=/var/run/nats/nats.conf
store=/data/jetstream

fail() {
  echo "start-nats: $*" >&2
  exit 1
}

# A clustered server deletes the streams of a single server, and a single server cannot use those of a cluster.
# The check reads the layout of NATS itself, so it also covers volumes that this script has never seen.
check_volume() {
  advice='The data is unchanged. Restore the previous value, then see "Change the number of NATS servers" in docs/tasks/nats.md.'
  metadata=$store/\$SYS/_js_/_meta_
  if printf '%s\n' "$settings" | grep -q '^cluster {'; then
    set -- "$store"/*/streams/*
    if [ -e "$1" ] && [ ! -d "$metadata" ]; then
      fail "nats.replicas is greater than 1, but this volume belongs to a single NATS server. $advice"
    fi
    # Before 2.12, empty servers can outvote the server that has the data.
    if [ ! -d "$metadata" ] && nats-server -v | grep -Eq ' v2\.([0-9]|1[01])\.'; then
      fail "this volume is empty, and adding an empty server to a cluster can lose data before NATS 2.12. Use the chart's default nats.image."
    fi
  elif [ -d "$metadata" ]; then
    fail "nats.replicas is 1, but this volume belongs to a NATS cluster. $advice"
  fi
}

# Prints every byte of the password as \xNN, so that NATS cannot read any of it as syntax.
escaped_password() {
  subject='the key "password" of the NATS Secret'
  [ -r "$secret/password" ] || fail "$subject is missing"
  # Replicas remove the same characters from both ends, with JavaScript's trim().
  space='( 0[9a-d]| 20| c2 a0| e1 9a 80| e2 80 (8[0-9a]|a[89f])| e2 81 9f| e3 80 80| ef bb bf)'
  bytes=$(echo "" $(od -An -v -tx1 "$secret/password") | sed -E "s/^$space+//; s/$space+\$//")
  [ -n "$bytes" ] || fail "$subject is empty"
  [ ${#bytes} -le $((3 * 4096)) ] || fail "$subject is longer than 4096 bytes"
  # Source: RFC 3629, section 4. A zero byte indicates UTF-16.
  next=' [89ab].'
  utf8=" 0[^0]| [1-7].| (c[^01]|d.)$next| (e0 [ab].|ed [89].|e[^0d]$next)$next| (f0 [9ab].|f4 8.|f[1-3]$next)$next$next"
  echo "$bytes" | grep -Eq "^($utf8)+\$" || fail "$subject is not UTF-8 text; encode random bytes as base64"
  # NATS treats a value that starts like $2a$11$ as a hash.
  if echo "$bytes" | grep -Eq '^ 24 32 (61|62|78|79) 24 3[0-9] 3[0-9] 24'; then
    fail "$subject is a bcrypt hash, but the replicas need the password itself"
  fi
  echo "$bytes" | sed 's/ /\\x/g'
}

# A reload does not keep the flag --name, and it disconnects every user that is not in a list of users.
write_config() {
  password=$(escaped_password) || return
  printf '%s\nserver_name: "%s"\nauthorization { users: [{ user: weir, password: "%s" }] }\n' "$settings" "$name" "$password" >"$config.new" &&
    mv "$config.new" "$config"
}

secret_content() {
  od -v "$secret"/* 2>&1 || true
}

# NATS reads certificates only at start-up and on SIGHUP. After the exec below, $$ is the server.
reload_on_change() {
  while sleep 5 && kill -0 $$ 2>/dev/null; do
    current=$(secret_content)
    [ "$current" != "$loaded" ] || continue
    loaded=$current
    write_config || echo "start-nats: the previous password stays in effect" >&2
    kill -HUP $$
  done
}

check_volume
loaded=$(secret_content)
write_config
reload_on_change &
exec nats-server --config "$config"
