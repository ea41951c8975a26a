/**
 * Runs a control plane, an agent and the library in this process, with one service for each caller. The fixture stops them,
 * because the global `onTestFinished` does not work in concurrent tests.
 */
import { randomUUID } from "node:crypto";
import { vi } from "vitest";
import type { ControlPlaneApi } from "../../../src/api/control-plane-api.ts";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { runServer } from "../../../src/apps/control-plane/main.ts";
import { Mesh } from "../../../src/apps/library/main.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import type { Health } from "../../../src/shared/core/instance.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { quietLog } from "../control-plane/control-plane.ts";
import { Fixture } from "../harness/fixture.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { FaultableInstance, type InstanceSpec } from "../proxy/faultable-instance.ts";
import { anInstance } from "../registry/builders.ts";
import { CALLERS, type Caller, MIRRORED_SERVICE } from "./every-caller.ts";

/** Only ends a call that hangs. */
const PATIENCE_MS = 30_000;

/** The name of the port that all callers ask for. */
const PORT = "main";

const ANY_PORTS = { listen: "127.0.0.1:0", admin: "127.0.0.1:0" };

export interface InstanceRegistration {
  readonly priority?: number;
  readonly health?: Health;
  readonly portName?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

/** Each service has the instances `first` and `second`. Their label `version` is their name. */
export interface ServiceLayout {
  readonly first?: InstanceRegistration;
  readonly second?: InstanceRegistration;
  /** The subset that receives mirrored copies. Default: all instances. */
  readonly mirrorSubset?: Readonly<Record<string, string>>;
  /** The specs of the service's resources, by kind. */
  readonly resources?: Readonly<Record<string, object>>;
}

export interface CalledService {
  readonly caller: Caller;
  readonly api: ControlPlaneApi;
  readonly first: FaultableInstance;
  /** The instance's name for each request that the service has served. */
  readonly served: readonly string[];
  /** Resolves with the name of the instance that served the call, or with `failed`. */
  call(): Promise<string>;
  /** Like `call`, for a call that must fail. Some callers wait for an endpoint until their timeout. */
  callBriefly(): Promise<string>;
  registerFirst(registration: InstanceRegistration): Promise<void>;
}

export async function startCalledServices(layout: ServiceLayout): Promise<CalledService[]> {
  vi.stubEnv("WEIR_LOG_LEVEL", "silent");
  const flags = { ...ANY_PORTS, settleAfter: "0s" };
  const server = await runServer(serverConfigFrom({ flags, env: {} }).settings, "test");
  Fixture.current.defer(() => server.stop());
  const api = connectApi(server.grpcAddress);
  Fixture.current.defer(() => api.close());
  const services = await Promise.all(
    CALLERS.map(async (caller) => ({
      caller,
      ...(await startService(api, caller.name, caller.protocol, layout)),
    })),
  );
  await startService(api, MIRRORED_SERVICE, "http1", {
    resources: {
      Route: { rules: [{ mirror: { service: "mirror", subset: layout.mirrorSubset } }] },
    },
  });
  const clients = await startClients(server.grpcAddress);
  return services.map(({ caller, first, served }) => {
    const send = caller.open({
      ...clients,
      service: caller.name,
      protocol: caller.protocol,
      served,
    });
    const call = async (timeoutMs: number): Promise<string> =>
      (await send(timeoutMs, { method: "GET", path: "/shop.Shop/Read" })) ?? "failed";
    return {
      caller,
      api,
      first,
      served,
      call: () => call(PATIENCE_MS),
      callBriefly: () => call(1_000).catch(() => "failed"),
      registerFirst: (registration) => register(api, first, registration),
    };
  });
}

async function startService(
  api: ControlPlaneApi,
  service: string,
  protocol: InstanceSpec["protocol"],
  layout: ServiceLayout,
) {
  const served: string[] = [];
  const start = async (name: "first" | "second"): Promise<FaultableInstance> => {
    const statusFor = async (): Promise<200> => {
      served.push(name);
      return 200;
    };
    // The delay exposes a caller that takes whichever endpoint connects sooner.
    const handshakeDelayMs = name === "first" ? 100 : 0;
    const instance = await FaultableInstance.start({
      service,
      name,
      protocol,
      statusFor,
      handshakeDelayMs,
    });
    await register(api, instance, layout[name] ?? {});
    return instance;
  };
  const [first] = await Promise.all([start("first"), start("second")]);
  for (const [kind, spec] of Object.entries(layout.resources ?? {})) {
    const name = { kind, namespace: "default", name: service };
    const unstored = { etag: "", revision: 0n, changedAt: undefined, changedBy: "" };
    const resources = [{ name, spec: JSON.stringify(spec), ...unstored }];
    await api.resources.applyResources({
      resources,
      validateOnly: false,
      requestId: "",
      sources: [],
    });
  }
  return { first, served };
}

async function register(
  api: ControlPlaneApi,
  { spec: { service, name, protocol }, port }: FaultableInstance,
  { portName = PORT, labels, ...fields }: InstanceRegistration,
): Promise<void> {
  const instance = anInstance({
    ...fields,
    id: name,
    service,
    leaseMs: 300_000,
    metadata: new Map(Object.entries({ version: name, ...labels })),
    ports: [{ name: portName, port, protocol }],
    registrationId: `${service}-${name}` as RegistrationId,
  });
  await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
}

async function startClients(address: string) {
  const subscribe = [MIRRORED_SERVICE, ...CALLERS.map(({ name }) => name)];
  const settings = {
    controlPlane: [address],
    subscribe,
    services: subscribe.map((name) => ({ name, port: PORT })),
  };
  const tcp = [{ service: "tcp-proxy", listen: "127.0.0.1:0" }];
  const fileText = JSON.stringify({ ...settings, ...ANY_PORTS, tcp, stateDir: scratchFolder() });
  const agent = await runAgent(
    agentConfigFrom({ flags: {}, env: {}, fileText, filePath: "agent.yaml" }),
    "test",
  );
  Fixture.current.defer(() => agent.stop());
  const meshName = `mesh-${randomUUID()}`;
  const mesh = await Mesh.connect({ ...settings, name: meshName, log: quietLog });
  Fixture.current.defer(() => mesh.close(0));
  await waitUntil("the agent is ready", () => agent.whyNotReady().length === 0);
  return { agent, mesh, meshName };
}
