import { withoutBrackets } from "../core/host-port.ts";
import { MeshError } from "../core/mesh-error.ts";

/** The default port of NATS. Source: docs.nats.io. */
const DEFAULT_PORT = 4222;

/** The servers and the credentials for them. Secrets are in files, read anew at each connect, or in a URL. */
export interface NatsSettings {
  /** All servers of the cluster as `nats://HOST:PORT`, `tls://HOST:PORT` or `HOST:PORT`; the order is random. */
  readonly servers: readonly string[];
  /** Returns the current servers in order of preference. If set, replaces `servers` at each connection attempt. */
  readonly live?: (() => CurrentNatsServers) | undefined;
  /** A `.creds` file of a user of a NATS account. */
  readonly credsFile?: string | undefined;
  /** A file with the seed of an nkey, `SU...`. */
  readonly nkeyFile?: string | undefined;
  /** The NATS user name. Requires `passwordFile`. */
  readonly user?: string | undefined;
  readonly passwordFile?: string | undefined;
  readonly tokenFile?: string | undefined;
}

export interface CurrentNatsServers {
  readonly servers: readonly string[];
  /** The number of servers that keep a copy of a new bucket. */
  readonly replicas: 1 | 3;
}

export interface NatsServer {
  /** The URL without secrets. */
  readonly url: string;
  readonly host: string;
  readonly port: number;
  /** Whether TLS is required. */
  readonly isTls: boolean;
  /** The user name from the URL. A user name without a password is stored as `token` instead. */
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly token: string | undefined;
}

/** Allows at most one kind of credentials. @throws MeshError INVALID_ARGUMENT, which never quotes a URL's secret */
export function parseNatsServers(settings: NatsSettings): readonly NatsServer[] {
  const { servers, credsFile, nkeyFile, user, passwordFile, tokenFile } = settings;
  if (servers.length === 0) throw invalid("no NATS server is named: give at least one URL");
  if ((user === undefined) !== (passwordFile === undefined)) {
    throw invalid("a NATS user and its password file belong together: give both or neither");
  }
  const given = Object.entries({ credsFile, nkeyFile, passwordFile, tokenFile })
    .filter(([, file]) => file !== undefined)
    .map(([name]) => name);
  if (given.length > 1) {
    throw invalid(`NATS takes one kind of credentials, but ${given.join(" and ")} are given`);
  }
  const parsed = servers.map(parseServer);
  const withSecret = parsed.find((server) => server.user ?? server.token);
  if (withSecret !== undefined && given.length > 0) {
    throw invalid(
      `the URL of ${withSecret.url} contains a user and ${given[0]} is given: keep one of the two`,
    );
  }
  return parsed;
}

/** @throws MeshError as `parseNatsServers` does */
export function serversToDial(
  settings: NatsSettings,
): readonly NatsServer[] | (() => readonly NatsServer[]) {
  const { live } = settings;
  return live === undefined ? parseNatsServers(settings) : () => live().servers.map(parseServer);
}

function parseServer(text: string): NatsServer {
  const url = URL.parse(text.includes("://") ? text : `nats://${text}`);
  // A malformed URL cannot be redacted, so the error quotes it only if it has no `@` and thus no credentials.
  const shown = text.includes("@") ? "the URL of a NATS server" : `"${text}"`;
  if (url === null || url.hostname === "") {
    throw invalid(`${shown} is not an address: write nats://HOST:PORT or tls://HOST:PORT`);
  }
  if (url.protocol !== "nats:" && url.protocol !== "tls:") {
    throw invalid(`${shown} begins with ${url.protocol}//: only nats:// and tls:// are supported`);
  }
  if ((url.pathname !== "" && url.pathname !== "/") || url.search !== "" || url.hash !== "") {
    throw invalid(`${shown} has more than a port at its end: write nats://HOST:PORT`);
  }
  const port = url.port === "" ? DEFAULT_PORT : Number(url.port);
  const first = url.username === "" ? undefined : decode(url.username, shown);
  const password = url.password === "" ? undefined : decode(url.password, shown);
  return {
    url: `${url.protocol}//${url.hostname}:${port}`,
    host: withoutBrackets(url.hostname),
    port,
    isTls: url.protocol === "tls:",
    user: password === undefined ? undefined : first,
    password,
    token: password === undefined ? first : undefined,
  };
}

function decode(part: string, shown: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw invalid(`${shown} contains a stray % before the @: write %25 instead`);
  }
}

function invalid(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}
