import { onTestFinished } from "vitest";
import type { MeshIdentity } from "../../../src/identity/mesh-identity.ts";
import { EndpointPools } from "../../../src/proxy/relay/endpoint-pools.ts";
import { openInboundListener } from "../../../src/proxy/relay/inbound-listener.ts";
import { InboundRequestHandler } from "../../../src/proxy/request/inbound-path.ts";
import { AccessLog } from "../../../src/proxy/telemetry/access-log.ts";
import { portOf } from "../../../src/shared/core/host-port.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { AdmissionQueues } from "../../../src/shared/listener/admission.ts";
import type { OpenListener } from "../../../src/shared/listener/listener.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { quietLog } from "../control-plane/control-plane.ts";
import { anInstance } from "../registry/builders.ts";

/** Starts an agent's inbound listener that forwards to the program at `port`. @returns the listener's port */
export async function startInboundTo(
  port: number,
  protocol: Protocol = "http1",
  identity?: MeshIdentity,
): Promise<number> {
  return portOf((await openInboundTo(port, protocol, identity)).address) ?? 0;
}

export async function openInboundTo(
  port: number,
  protocol: Protocol,
  identity: MeshIdentity | undefined,
): Promise<OpenListener> {
  const instance = anInstance({ service: "orders", ports: [{ name: "http", port, protocol }] });
  const local = { key: "default/orders/o-1", instance, defaults: undefined, probe: undefined };
  const accessLog = new AccessLog(quietLog);
  const handler = new InboundRequestHandler(local, {
    clock: systemClock,
    accessLog,
    connectTimeoutMs: 60_000,
  });
  const pools = new EndpointPools();
  const service = serviceKey("default", "orders");
  const listener = { listen: "127.0.0.1:0", service, handler, isTcp: false, isStrict: () => false };
  const opened = await openInboundListener(listener, {
    pools,
    admission: new AdmissionQueues(),
    identity,
  });
  onTestFinished(async () => {
    await opened.stop(0);
    pools.destroy();
  });
  return opened;
}
