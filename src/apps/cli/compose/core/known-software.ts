/** Databases and brokers by the name of their image or program, with the ports that their clients use by default. */
const DATA_STORES: readonly (readonly [RegExp, readonly number[]])[] = [
  [/^(postgres(ql)?|postgis|pgvector|timescaledb(-ha)?)$/, [5432]],
  [/^(mysqld?|mariadbd?|percona)(-server)?$/, [3306]],
  [/^(redis(-stack)?|valkey|keydb|dragonfly)(-server)?$/, [6379]],
  [/^mongo(d|db)?$/, [27_017]],
  [/^memcached$/, [11_211]],
  [/^rabbitmq(-server)?$/, [5672]],
  [/^nats(-server)?$/, [4222]],
  [/^(eclipse-)?mosquitto$/, [1883]],
  [/^((cp-)?kafka|redpanda)$/, [9092]],
  [/^(cp-)?zookeeper$/, [2181]],
  [/^(elasticsearch|opensearch)$/, [9200, 9300]],
  [/^clickhouse(-server)?$/, [8123, 9000]],
  [/^(cassandra|scylla)$/, [9042]],
  [/^cockroach$/, [26_257]],
  [/^couchdb$/, [5984]],
  [/^etcd$/, [2379, 2380]],
  [/^influxdb$/, [8086]],
  [/^meilisearch$/, [7700]],
  [/^minio$/, [9000]],
  [/^neo4j$/, [7474, 7687]],
  [/^prometheus$/, [9090]],
  [/^qdrant$/, [6333, 6334]],
  [/^solr$/, [8983]],
];

/** Sentinel runs from the image of Redis, which exposes another port. */
export const SENTINEL_PORT = 26_379;

/** Programs in a data store's image whose `-p` is another server's port, or a password. */
export const STORE_CLIENT: RegExp =
  /(-cli|psql|pg_\w+|mysql|mongo|cqlsh|mongosh|-shell|admin|dump|restore|import) /;

/** Ports of TLS, mail, databases, brokers and gRPC. The URLs of some begin with `http://` nevertheless. */
export const TCP_PORTS: readonly number[] = [
  443, 8443, 25, 465, 587, 1433, 1521, 1883, 2379, 3306, 4222, 4317, 5432, 5672, 6379, 9092, 9200,
  11_211, 27_017, 50_051,
];

/** DNS, syslog, Jaeger, StatsD and GELF, whose addresses rarely say that they mean UDP. */
export const UDP_PORTS: readonly number[] = [53, 514, 6831, 8125, 12_201];

/** The debuggers of Java, Python and Node, whose ports say nothing about the application's own. */
export const DEBUGGER_PORTS: readonly number[] = [5005, 5678, 9229];

export const SCHEME_PORTS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    http: 80,
    ws: 80,
    https: 443,
    wss: 443,
    postgres: 5432,
    postgresql: 5432,
    mysql: 3306,
    redis: 6379,
    mongodb: 27_017,
    amqp: 5672,
  }),
);

export const HTTP_SERVER: RegExp =
  /(^|[\s/])(gunicorn|uvicorn|daphne|waitress-serve|runserver|flask( \S+)* run|fastapi (run|dev)|puma|rails s(erver)?|next (start|dev)|artisan serve|php -S|http\.server)(\s|$)/;

/** The end of the name of a service that accepts no connections. In `queue-api`, the same word names a server. */
const WORKER_NAME =
  /(^|[-_.])(workers?|celery|sidekiq|queue|consumers?|scheduler|cron|migrat(e|ions?))([-_.]?\d+)?$/i;

/** A program, script or subcommand that accepts no connections. A directory or a flag of that name shows nothing. */
const WORKER_COMMAND =
  /(^|[\s/])((worker|consumer|scheduler|migrate)(\.(py|[cm]?js|ts|rb|php|sh))?|celery|sidekiq|crond?|(queue|schedule):work|db:migrate)(\s|$)/i;

/** A server that runs beside such a program, or that such a script starts. */
const SERVER_COMMAND = /(^|[\s/])(serve|server(\.\w+)?)(\s|$)/;

export function isWorker(name: string, commands: readonly string[]): boolean {
  // A container may run a migration before its server.
  const last = commands.findLast((one) => one !== "") ?? "";
  const hasServer = commands.some((one) => SERVER_COMMAND.test(one));
  return WORKER_NAME.test(name) || (WORKER_COMMAND.test(last) && !hasServer);
}

/** Servers whose official images listen on all addresses. */
const WILDCARD_SERVER =
  /^(nginx(-unprivileged)?|openresty|httpd|apache2(-foreground)?|caddy|haproxy|varnish|php-fpm|catalina\.sh)$/;

/** @param name an image reference, or the path of a program */
export function isWildcardServer(name: string): boolean {
  return WILDCARD_SERVER.test(baseNameOf(name));
}

/** Proxies that read containers' addresses from Docker's API, also through a proxy for its socket. */
const DOCKER_PROXY = /^(traefik|nginx-proxy|docker-gen|caddy-docker-proxy)$/;

export function isDockerProxy(image: string): boolean {
  return DOCKER_PROXY.test(baseNameOf(image));
}

export function isTraefik(image: string): boolean {
  return baseNameOf(image) === "traefik";
}

/**
 * @param name an image reference, or the path of a program
 * @returns `undefined` unless the name is that of a known data store
 */
export function dataStorePorts(name: string): readonly number[] | undefined {
  return DATA_STORES.find(([pattern]) => pattern.test(baseNameOf(name)))?.[1];
}

function baseNameOf(name: string): string {
  return name.replace(/^.*\//, "").replace(/[:@].*/, "");
}
