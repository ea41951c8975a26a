# Calls with the command-line client that its argument names. callers.ts describes what it prints.

each_connection() {
  while :; do
    if answer=$("$1" 2>&1); then echo "call: query OK" $answer; else echo "call: query" $answer; fi
    sleep 0.5
  done
}

ask_postgres() {
  psql -h postgres -U shop -d postgres -XAt -F ' ' -c "select current_setting('cluster_name'), host(inet_client_addr())"
}

ask_redis() {
  printf 'CONFIG GET dbfilename\nCLIENT INFO\n' | redis-cli -h redis | sed -E '/^dbfilename$/d; s/.* addr=([^ ]*):.*/\1/'
}

case $1 in
curl)
  python3 -m http.server --bind 0.0.0.0 8080 &
  # One process, so that it keeps its connection.
  exec curl --silent --rate 2/s --max-time 30 --output /dev/null 'http://catalog:8080/[1-100000]' \
    --write-out '%{stderr}call: GET %{http_code} %header{answer}%{errormsg}\n'
  ;;
psql) each_connection ask_postgres ;;
redis-cli) each_connection ask_redis ;;
esac
