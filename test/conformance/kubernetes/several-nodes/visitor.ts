/** Sends each `Attempt` of its JSON argument once, under a forged identity, and prints the outcomes as a JSON list. */
import { Agent, get } from "node:http";

export interface Attempt {
  readonly url: string;
  /** `proxy` and `tunnel` follow the proxy variables. `direct` ignores them, as a client does for an entry of no_proxy. */
  readonly client: "proxy" | "tunnel" | "direct";
  readonly forgedCaller: string;
}

const TIMEOUT_MS = 20_000;

async function send({ url, client, forgedCaller }: Attempt): Promise<number | undefined> {
  const init = {
    headers: { "x-weir-caller": forgedCaller },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  };
  if (client === "tunnel") return (await fetch(url, init)).status;
  const agent = new Agent(client === "proxy" ? { proxyEnv: process.env } : {});
  return new Promise((resolve, reject) => {
    get(url, { ...init, agent }, ({ statusCode }) => resolve(statusCode)).on("error", reject);
  });
}

const attempts: Attempt[] = JSON.parse(process.argv[2] ?? "");
const outcomes = await Promise.all(
  attempts.map((one) => send(one).then(String, (error: Error) => String(error.cause ?? error))),
);
process.stdout.write(JSON.stringify(outcomes), () => process.exit(0));
