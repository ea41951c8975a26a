/** Notes when changes arrive: as a bare watcher of the Kubernetes API, or with an agent's client and table of services. */
import { get } from "node:https";
import { createInterface } from "node:readline";
import { DEFAULT_POLICY } from "../../src/balancing/core/policy.ts";
import { ControlPlaneClient } from "../../src/client/control-plane-client.ts";
import { createClientDependencies } from "../../src/client/system-dependencies.ts";
import type { ServiceKey } from "../../src/shared/core/names.ts";
import type { KubernetesApiAccess } from "../../test/conformance/kubernetes/api.ts";
import { quietLog, watchedTable } from "../memory/watched-table.ts";
import { nowNs } from "../propagate/protocol.ts";
import { serveRemote } from "../remote.ts";

export type WatcherCommand =
  | { readonly type: "bare"; readonly access: KubernetesApiAccess; readonly path: string }
  | { readonly type: "agent"; readonly address: string; readonly service: string }
  /** Responds with the time of the first arrival after `afterNs`. */
  | { readonly type: "next"; readonly afterNs: number }
  /** Responds with the number of healthy endpoints that the agent has. */
  | { readonly type: "count" };

let lastNs = 0;
let arrived: (() => void) | undefined;
let count = (): number => 0;

function note(): void {
  lastNs = nowNs();
  arrived?.();
}

function watchApi({ url, ca, token }: KubernetesApiAccess, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    get(`${url}${path}`, { ca, headers: { authorization: `Bearer ${token}` } }, (input) => {
      createInterface({ input }).on("line", (line) => {
        if (JSON.parse(line).type === "MODIFIED") note();
      });
      resolve();
    }).on("error", reject);
  });
}

function watchWeir(address: string, service: string): void {
  const services = watchedTable(
    [service],
    ({ upserts }) => upserts.length > 0 && note(),
    DEFAULT_POLICY,
  );
  const endpoints = () => services.entry(`default/${service}` as ServiceKey)?.set.endpoints() ?? [];
  count = () => endpoints().filter(({ state }) => state === "healthy").length;
  new ControlPlaneClient([address], createClientDependencies({}, "bench", quietLog))
    .watch({ agentId: "bench", isDataPlane: true }, { services })
    .start();
}

serveRemote<WatcherCommand>(async (command) => {
  if (command.type === "bare") return watchApi(command.access, command.path);
  if (command.type === "agent") return watchWeir(command.address, command.service);
  if (command.type === "count") return count();
  if (lastNs <= command.afterNs) {
    await new Promise<void>((resolve) => {
      arrived = resolve;
    });
  }
  return lastNs;
});
