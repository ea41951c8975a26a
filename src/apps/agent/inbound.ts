import type { LocalInstance } from "../../client/local-instance.ts";
import { type ServiceKey, serviceKey } from "../../core/model/names.ts";
import type { ServiceTraffic } from "../../core/telemetry/traffic-report.ts";
import { InboundPath, type InboundPathOptions } from "../../data-plane/request/inbound-path.ts";
import { servedTraffic } from "../../data-plane/telemetry/traffic-reporter.ts";
import type { ExchangeHandler } from "../../ports/exchange.ts";
import type { AgentConfig } from "./config.ts";
import { registeredAt } from "./config-inbound.ts";

/** The ports by which an agent takes requests for its own instances. */
export interface InboundPorts {
  readonly entrances: readonly { readonly listen: string; readonly handler: ExchangeHandler }[];
  /** Whose requests they take. */
  readonly services: ReadonlySet<ServiceKey>;
  /** All instances as others reach them. @param addresses that were bound, in the order of `entrances` */
  registered(addresses: readonly string[]): LocalInstance[];
  /** Sends the requests for an instance to where its program was found. */
  located(local: LocalInstance): void;
  /** What the instances served since the last call. */
  takeServed(): ServiceTraffic[];
}

export function inboundPorts(
  { instances, timeouts }: AgentConfig,
  around: Pick<InboundPathOptions, "clock" | "accessLog" | "tracing">,
): InboundPorts {
  const options = { ...around, connectTimeoutMs: timeouts.connect };
  const behind = instances.filter(({ inbound }) => inbound !== undefined);
  const entrances = behind.map((local) => ({
    listen: local.inbound ?? "",
    handler: new InboundPath(local, options),
  }));
  return {
    entrances,
    takeServed: () =>
      entrances.flatMap(({ handler }) => servedTraffic(handler.program, handler.counter)),
    located({ key, programHost }) {
      if (programHost === undefined) return;
      entrances
        .find(({ handler }) => handler.program.key === key)
        ?.handler.programIsAt(programHost);
    },
    services: new Set(
      behind.map(({ instance: { namespace, service } }) => serviceKey(namespace, service)),
    ),
    registered: (addresses) =>
      instances.map((local) => registeredAt(local, addresses[behind.indexOf(local)])),
  };
}
