/** The backends, which all proxies of the bench share. */
import { findNginx, type Nginx, startNginx } from "../../test/support/third-party/nginx.ts";

/** Enough for balancing, few enough to leave processor time to the proxy. */
export const BACKENDS = 4;

/** Size of a small JSON answer, because a proxy's cost is mostly per request. */
export const BODY_BYTES = 1_024;

/** `HOST:PORT` of one backend. */
export type Backend = string;

export interface Backends {
  readonly addresses: readonly Backend[];
  stop(): Promise<void>;
}

/** @throws Error that names the package to install. */
export async function startBackends(count = BACKENDS, isHttp2 = false): Promise<Backends> {
  if (findNginx() === undefined)
    throw new Error("nginx is not installed; try: apt-get install nginx-light");
  const servers: Nginx[] = [];
  for (let i = 0; i < count; i++)
    servers.push(await startNginx({ name: `backend-${i}`, bodyBytes: BODY_BYTES, isHttp2 }));
  return {
    addresses: servers.map(({ port }) => `127.0.0.1:${port}`),
    async stop() {
      await Promise.all(servers.map((server) => server.kill()));
    },
  };
}
