/** Database test subjects. The servers also listen on their machine's address, for the direct clients only. */
import { findPostgres } from "../../support/third-party/postgres.ts";
import {
  appendToFileScript,
  documentedAgentSetup,
  documentedCommands,
  type ServerUnderTest,
  tcpConnectCheckScript,
} from "./subject.ts";

const AS_POSTGRES = "setpriv --reuid postgres --regid postgres --clear-groups";

/**
 * Describes a PostgreSQL server.
 * @param prepare a script that runs in the data directory, which has the default rules of initdb
 */
function postgres(
  service: string,
  host: string,
  prepare: string,
  settings: string,
  more = "",
): ServerUnderTest {
  const [bin, data] = [findPostgres(), `$HOME/${service}-data`];
  return {
    ...documentedAgentSetup(service),
    install: `install -d -o postgres ${data}; cd ${data}; ${AS_POSTGRES} ${bin}/initdb --no-sync -D .\n${prepare}`,
    servers: [`${AS_POSTGRES} ${bin}/postgres -D ${data} -k ${data} -c fsync=off ${settings}`],
    stopSignal: "SIGINT",
    initialise: `psql -h ${data} -U postgres -c "create user web createdb password 'secret'"`,
    prelude: `export PGHOST=${host} PGUSER=web PGPASSWORD=secret PGDATABASE=postgres ${more}`,
    isUp: tcpConnectCheckScript(host, 5432),
    query: "psql -Atc 'select 42'",
    hold: "ticks 'select pg_backend_pid();' | psql -At | same",
    interrupted: [
      `psql -c "do \\$\\$ begin raise notice 'connected'; perform pg_sleep(300); end \\$\\$"`,
      /terminating connection due to administrator command/,
    ],
    scenarios: {
      "a wrong password": ["PGPASSWORD=wrong psql -c ''", /password authentication failed/],
      "the superuser without a password": [
        "PGPASSWORD= psql -w -U postgres -c ''",
        /no password supplied/,
      ],
      "dump and restore": [
        `createdb from_$WAY; createdb to_$WAY
        psql -q from_$WAY -c 'create table t as select i, md5(i::text) from generate_series(1, 300000) i'
        pg_dump -Fc from_$WAY | pg_restore -d to_$WAY
        psql -At to_$WAY -c "select count(*), md5(string_agg(md5, '' order by i)) from t"`,
        /^300000\|/,
      ],
      "query cancellation": [
        `PGAPPNAME=slow_$WAY psql -c 'select pg_sleep(100)' &
        until psql -Atc "select wait_event from pg_stat_activity where application_name = 'slow_$WAY'" | grep -q PgSleep; do sleep 0.2; done
        kill -INT $!; wait $!`,
        /canceling statement due to user request/,
      ],
      "publish and subscribe": [
        `psql -q -c "listen $WAY" -c "\\! psql -qc \\"notify $WAY, 'news'\\"" -c 'select pg_sleep(1)' | grep -o 'payload "news"'`,
        /news/,
      ],
    },
  };
}

const MANAGED = `${appendToFileScript("pg_hba.conf", "hostssl all all 10.0.0.0/8 scram-sha-256")}
${AS_POSTGRES} openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db.example.com -keyout server.key -out server.crt`;

const mariadb = (): ServerUnderTest => ({
  ...documentedAgentSetup("mariadb"),
  install: `${appendToFileScript("my.cnf", documentedCommands("settings", "mariadb"))}mariadb-install-db --no-defaults --user=mysql --datadir=$HOME/mariadb-data`,
  servers: [
    "mariadbd --defaults-file=my.cnf --user=mysql --datadir=$HOME/mariadb-data --socket=$HOME/mariadb-data/socket --bind-address=127.0.0.1,10.0.0.7",
  ],
  initialise: `mariadb --no-defaults -S mariadb-data/socket -e "grant all on *.* to web@'10.0.0.7' identified by 'secret'"`,
  prelude: `LOGIN='--no-defaults -h mariadb -u web -psecret'; sql() { mariadb $LOGIN --skip-reconnect -Nn "$@"; }`,
  isUp: tcpConnectCheckScript("mariadb", 3306),
  query: "sql -e 'select 42'",
  hold: "ticks 'select connection_id();' | sql | same",
  interrupted: [
    `sql -e "select 'connected'; select sleep(300)"`,
    /Lost connection|shutdown in progress/,
  ],
  scenarios: {
    "a wrong password": ["sql -pwrong -e 'select 1'", /Access denied for user 'web'/],
    "dump and restore": [
      `sql -e "create database from_$WAY; create database to_$WAY; use from_$WAY; create table t select seq, md5(seq) from seq_1_to_200000"
      mariadb-dump $LOGIN from_$WAY | sql to_$WAY; sql to_$WAY -e 'select * from t order by seq' | cksum`,
      /^\d+ 7888895\n/,
    ],
    "query cancellation": [
      `sql -e "select sleep(100) as $WAY" 2>&1 | grep ERROR &
      until id=$(sql -e "select id from information_schema.processlist where info = 'select sleep(100) as $WAY'" | grep .); do sleep 0.2; done
      sql -e "kill query $id"; wait`,
      /execution was interrupted/,
    ],
    "many aborted handshakes": [
      `for i in $(seq 120); do head -c 1 </dev/tcp/mariadb/3306 >/dev/null; done; sql -e 'select 42'`,
      /^42/,
    ],
  },
});

function redisClients(host: string, scenarios: ServerUnderTest["scenarios"]) {
  return {
    prelude: `export REDISCLI_AUTH=secret; cli() { redis-cli -c -h ${host} "$@"; }`,
    query: "cli set answer 42 >/dev/null && cli get answer",
    hold: "ticks 'client id' | cli | same",
    interrupted: ["cli subscribe connected", /Server closed the connection/],
    scenarios: {
      "a wrong password": ["REDISCLI_AUTH=wrong cli ping", /WRONGPASS/],
      "publish and subscribe": [
        `redis-cli -h ${host} subscribe $WAY >${host}-$WAY.out &
        until grep -qs news ${host}-$WAY.out; do cli publish $WAY news >/dev/null; sleep 0.2; done; kill $!; grep -m1 news ${host}-$WAY.out`,
        /^news/,
      ],
      ...scenarios,
    },
  } as const;
}

const REDIS = "--requirepass secret --save '' --repl-diskless-sync-delay 0";

const redis = (): ServerUnderTest => ({
  ...documentedAgentSetup("redis"),
  install: "",
  servers: [`redis-server ${REDIS} --bind 127.0.0.1 10.0.0.7`],
  isUp: tcpConnectCheckScript("redis", 6379),
  ...redisClients("redis", {
    "dump and restore": [
      `seq 1000000 | cli -x set from_$WAY; cli dump from_$WAY | head -c -1 | cli -x restore to_$WAY 0; cli get to_$WAY | cksum`,
      /^OK\nOK\n\d+ 6888897/,
    ],
    "a pipeline": [
      `seq 100000 | sed "s/.*/incr count_$WAY/" | cli --pipe`,
      /errors: 0, replies: 100000/,
    ],
  }),
});

const NODES = [1, 2, 3];
const forNode = (text: string, n: number) =>
  text.replaceAll("cache-1", `cache-${n}`).replaceAll("10.0.0.11", `10.0.0.1${n}`);

const redisCluster = (): ServerUnderTest => ({
  ...documentedAgentSetup("cache"),
  agents: NODES.map((n) => forNode(documentedCommands("server", "cache"), n)),
  install: NODES.map((n) =>
    appendToFileScript(`cache-${n}.conf`, forNode(documentedCommands("settings", "cache"), n)),
  ).join(""),
  // The nodes share one machine, so each needs an explicit source address.
  servers: NODES.map(
    (n) =>
      `redis-server cache-${n}.conf ${REDIS} --cluster-config-file nodes-${n}.conf --bind-source-addr 10.0.0.1${n}`,
  ),
  initialise: "redis-cli -a secret --cluster create 10.0.0.1{1,2,3}:6379 --cluster-yes",
  isUp: NODES.map((n) => tcpConnectCheckScript(`cache-${n}`, 6379)).join(" && "),
  ...redisClients("cache-1", {
    "redirects name hosts": [
      "for key in a c; do redis-cli -h cache-1 get $key; done",
      /MOVED \d+ cache-3:6379\s+MOVED \d+ cache-2:6379/,
    ],
    "a cluster client uses every node": [
      `/usr/bin/python3 -c "
import redis.cluster
cluster = redis.cluster.RedisCluster('cache-1', 6379, password='secret')
print(sum(cluster.incr(f'$WAY{i}') for i in range(300)), sorted(node.host for node in cluster.get_nodes()))"`,
      /^300 \['cache-1', 'cache-2', 'cache-3'\]/,
    ],
  }),
  query:
    "cli set a 1 | grep -q OK && cli set b 1 | grep -q OK && cli set c 42 >/dev/null && cli get c",
});

export const databasesUnderTest = (): ServerUnderTest[] => [
  postgres(
    "postgres",
    "postgres",
    appendToFileScript("pg_hba.conf", documentedCommands("settings", "postgres")),
    "-h 127.0.0.1,10.0.0.7",
  ),
  postgres(
    "billing",
    "db.example.com",
    MANAGED,
    "-h 10.0.0.20 -c ssl=on",
    "PGSSLMODE=verify-full PGSSLROOTCERT=billing-data/server.crt",
  ),
  mariadb(),
  // Runs before `redis`, because an agent that probes a stopped cluster node on loopback would otherwise reach the
  // single Redis server on the same port.
  redisCluster(),
  redis(),
];
