import { Agent } from "node:https";
import type { SavedIdentity } from "../../../../src/identity/member/identity-folder.ts";
import { serviceKey } from "../../../../src/shared/core/names.ts";
import { CONTROL_PLANE_NAME } from "../../../../src/shared/core/trust.ts";
import { relayNameOf } from "../../../../src/shared/network/relay-name.ts";
import { type HttpCallOutcome, httpCall } from "../../nemesis/http-call.ts";
import type { Host } from "../host.ts";
import type { Region } from "../region.ts";
import { PORTS, type ServiceName } from "../topology.ts";

const TIMEOUT_MS = 20_000;

/** Presents a certificate without an agent, so that only the server's own checks can reject it. */
export function getAs(
  identity: SavedIdentity | undefined,
  url: string,
  servername = CONTROL_PLANE_NAME,
): Promise<HttpCallOutcome> {
  const agent = new Agent({
    servername,
    rejectUnauthorized: false,
    ...(identity && { key: identity.key, cert: identity.certificates[0] }),
  });
  return httpCall(url, { agent, timeoutMs: TIMEOUT_MS }).finally(() => agent.destroy());
}

/** Whether an instance serves the identity. Instances of edge are called through the relay unless `isDirect` is set. */
export async function admits(
  host: Host,
  service: ServiceName,
  identity: SavedIdentity | undefined,
  isDirect = false,
): Promise<boolean> {
  const isRelayed = host.region.name === "edge" && !isDirect;
  const name = isRelayed
    ? relayNameOf(serviceKey("default", service), host.name, "main")
    : `${service}.default.weir`;
  const { status } = await getAs(
    identity,
    `https://${host.region.address(isRelayed ? PORTS.relay : host.inboundPort(service))}/`,
    name,
  );
  return status === 200;
}

/** Whether a request through the region's calling agent succeeds. */
export async function reaches(region: Region, name: string): Promise<boolean> {
  const { status } = await httpCall(`http://${region.address(PORTS.agent)}/`, {
    headers: { host: `${name}.weir` },
    timeoutMs: TIMEOUT_MS,
  });
  return status === 200;
}
