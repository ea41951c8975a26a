/** Calls from a fake container's address. They go straight to the agent's ports, because loopback traffic is not redirected. */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { DNS_PORT } from "../../../src/apps/agent/docker/core/bridge-rules.ts";
import type { FakeContainer } from "./fake-engine.ts";

export async function resolveFrom({ address }: FakeContainer, name: string): Promise<string> {
  const resolver = new Resolver({ timeout: 5_000, tries: 3 });
  resolver.setLocalAddress(address);
  resolver.setServers([address.replace(/\d+$/, `1:${DNS_PORT}`)]);
  return (await resolver.resolve4(name)).join();
}

/** Sends a POST whose Host header names another service, which must not matter. @returns the status and the body */
export async function postFrom(
  { address }: FakeContainer,
  target: string,
  headers = {},
): Promise<string> {
  const options = {
    method: "POST",
    localAddress: address,
    agent: false,
    headers: { host: "other.weir", ...headers },
  };
  const [response] = await once(request(`http://${target}`, options).end("order"), "response");
  return `${response.statusCode} ${await text(response)}`;
}
