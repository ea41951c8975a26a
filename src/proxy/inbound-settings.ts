import { isIP } from "node:net";
import { z } from "zod";
import type { LocalInstance } from "../client/local-instance.ts";
import { AUTO_ADDRESS, LOOPBACK } from "../client/own-address.ts";
import { addressField } from "../shared/config/fields.ts";
import type { SettingViolation } from "../shared/config/parse-settings.ts";
import { enumField } from "../shared/config/word-fields.ts";
import { DIRECT_ACCESS_MODES } from "../shared/core/direct-access.ts";
import { type HostPort, parseHostPort, portOf, withoutPort } from "../shared/core/host-port.ts";
import { type InboundInstance, NO_INBOUND } from "./inbound-address.ts";
import { instanceSchema } from "./settings-schema.ts";

export const inboundSettingSchema = z
  .string()
  .refine(
    (text) => text === AUTO_ADDRESS || text === NO_INBOUND || addressField.safeParse(text).success,
    {
      error: ({ input }) =>
        `${input} is not an address; write auto, none, or HOST:PORT like 10.0.0.7:18080`,
    },
  );

export const sourceAddressSchema = z
  .string()
  .refine((text) => isIP(text) !== 0 && !/^[0.:]+$/.test(text), {
    error: ({ input }) => `${input} is not an IP address of this machine, like 127.0.0.2`,
  });

/** An entry of an agent's `instances`. */
export const inboundInstanceSchema = instanceSchema.extend({
  // The address at which the agent receives the instance's requests, so that it can report the load.
  inbound: inboundSettingSchema.optional(),
  sourceAddress: sourceAddressSchema.optional(),
  directAccess: enumField(DIRECT_ACCESS_MODES).optional(),
});

export type InboundInstanceSettings = z.infer<typeof inboundInstanceSchema>;

/** Sets the instance's advertised address to that of its inbound listener, unless the settings name another address. */
export function withAdvertisedAddress(entry: InboundInstanceSettings): InboundInstanceSettings {
  const { inbound, address = LOOPBACK } = entry;
  const published = publishedAddressOf(address);
  if (published !== undefined && inbound !== undefined)
    return { ...entry, address: published.host };
  if (inbound === undefined || inbound === AUTO_ADDRESS || inbound === NO_INBOUND) return entry;
  const isOpen = address === LOOPBACK || (address === AUTO_ADDRESS && !isAnyAddress(inbound));
  return isOpen ? { ...entry, address: withoutPort(inbound) } : entry;
}

/** Applies the inbound settings to an instance. Probes go to loopback, since the application may listen only there. */
export function applyInboundSettings(
  given: LocalInstance,
  {
    address,
    inbound,
    sourceAddress,
    directAccess,
  }: Pick<InboundInstanceSettings, "address" | "inbound" | "sourceAddress" | "directAccess">,
  isPortClosed = false,
): InboundInstance {
  const local = {
    ...given,
    ...(sourceAddress && { sourceAddress }),
    ...(directAccess && { directAccess }),
  };
  const { probe } = local;
  if (inbound === undefined) return { ...local, inbound };
  if (inbound === NO_INBOUND) return { ...local, inbound: undefined, isDirect: true };
  const published = publishedAddressOf(address);
  return {
    ...local,
    inbound,
    ...(published && { publishedPort: published.port }),
    programHost: LOOPBACK,
    ...(isPortClosed && { isPortClosed }),
    probe: probe && { ...probe, target: { ...probe.target, host: LOOPBACK } },
  };
}

export function inboundViolations(entries: readonly InboundInstanceSettings[]): SettingViolation[] {
  return entries.flatMap((entry, index) => {
    const ofAddress = publishedPortProblem(entry);
    if (ofAddress !== undefined)
      return [{ path: ["instances", index, "address"], description: ofAddress }];
    const problem = entry.inbound === undefined ? undefined : problemOf(entry, entry.inbound);
    if (problem === undefined) return [];
    return [{ path: ["instances", index, "inbound"], description: problem }];
  });
}

/** Returns the parts of an `address` of the form `HOST:PORT`; `undefined` for an address without a port. */
function publishedAddressOf(address = ""): HostPort | undefined {
  return address.startsWith("unix:") ? undefined : parseHostPort(address);
}

function publishedPortProblem({ address, inbound }: InboundInstanceSettings): string | undefined {
  const published = publishedAddressOf(address);
  // Without `inbound`, the port probably belongs in `port`, as the validation of the address explains.
  if (published === undefined || inbound === undefined) return undefined;
  if (published.port === 0) return "the published port must be from 1 to 65535";
  if ((portOf(inbound) ?? 0) !== 0) return undefined;
  return `${address} names a published port, which needs a fixed inbound port, like --inbound 0.0.0.0:18080. If the application's own port is published, use --address ${published.host} --port ${published.port}`;
}

function problemOf(entry: InboundInstanceSettings, inbound: string): string | undefined {
  const { address = LOOPBACK, ports = [] } = entry;
  if (inbound === NO_INBOUND) return undefined;
  if (ports.length > 1 && inbound !== AUTO_ADDRESS && !inbound.endsWith(":0"))
    return "takes requests for one port: write auto, or register each port as an instance";
  if (/^(?:unix:|\/)/.test(address)) return "takes requests for a port, and not for a unix socket";
  if (address !== LOOPBACK || !isAnyAddress(inbound)) return undefined;
  return `${inbound} is no address to connect to: add that of this machine, for example address: 10.0.0.7, or auto`;
}

/** Whether the address is a wildcard that listens on all interfaces. */
function isAnyAddress(inbound: string): boolean {
  return /^(?:0\.0\.0\.0|\[[0:]+\])$/.test(withoutPort(inbound));
}
