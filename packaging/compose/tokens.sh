# Makes the join tokens of the profile `secure` in docker-compose.yml, once.
set -e
cd /var/lib/weir

token() {
  name=$1
  shift
  test -s "$name" && return
  # The first replica needs a moment to reach JetStream.
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    weir token create "$@" > "$name" && return
    sleep 2
  done
  exit 1
}

token replica --role replica --uses 2
token echo --service echo --uses 2
token web --service web
