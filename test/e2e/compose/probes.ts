/** Functions whose source text runs inside the containers. They can use nothing else from this module. */
import { LoadLoop } from "../../support/load/load-loop.ts";

/** Sends a GET to each URL. A request without a response has the status 0. */
export function get(urls: readonly string[], headers: Record<string, string> = {}) {
  const http = process.getBuiltinModule("node:http");
  const { text } = process.getBuiltinModule("node:stream/consumers");
  const send = (url: string) =>
    new Promise<{ status: number | undefined; body: string }>((resolve, reject) => {
      const request = http.get(url, { headers }, (answer) =>
        text(answer).then((body) => resolve({ status: answer.statusCode, body }), reject),
      );
      request.on("error", reject);
    }).catch((error: Error) => ({ status: 0, body: error.message }));
  return Promise.all(urls.map(send));
}

/**
 * Sends GETs for all services in turn through the container's agent, until standard input ends. It prints a line after the
 * first response. Its lanes pause between requests, so that the load itself causes no failures. It needs the sources of
 * `get` and `LoadLoop`.
 */
export async function load(services: readonly string[]) {
  let slowestMs = 0;
  const loop = new LoadLoop({ pauseMs: 20, lanes: 4 }, async (turn, startedAtMs) => {
    const host = `${services[turn % services.length]}.weir`;
    const [answer] = await get(["http://127.0.0.1:15001"], { host });
    slowestMs = Math.max(slowestMs, Math.round(performance.now() - startedAtMs));
    if (turn === 0) process.stdout.write("running\n");
    if (answer?.status !== 200) throw new Error(`${host}: ${answer?.status} ${answer?.body}`);
  });
  await process.getBuiltinModule("node:stream/consumers").text(process.stdin);
  await loop.stop();
  return { requests: loop.sentCount, failures: loop.failures, slowestMs };
}

/** The health problems of NATS servers. Consumers are left out, because replicas replace a broken consumer. */
export async function natsProblems(servers: readonly string[]): Promise<string[]> {
  const of = async (server: string) => {
    const signal = AbortSignal.timeout(10_000);
    const response = await fetch(`http://${server}:8222/healthz?details=true`, { signal });
    const { errors = [] } = (await response.json()) as { errors?: Record<string, string>[] };
    return errors.flatMap(({ type, error }) => (type === "CONSUMER" ? [] : `${server}: ${error}`));
  };
  return (await Promise.all(servers.map(of))).flat();
}

/** @returns `ok`, or the code of the error */
export function write(path: string): Promise<string | undefined> {
  return process
    .getBuiltinModule("node:fs/promises")
    .writeFile(path, "x")
    .then(
      () => "ok",
      (error: NodeJS.ErrnoException) => error.code,
    );
}
