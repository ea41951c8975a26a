/** Replaces instances throughout an upgrade, and checks that each replica ends up with exactly the living ones. */
import { setTimeout as delay } from "node:timers/promises";
import type { MeshError } from "../../../src/shared/core/mesh-error.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { anInstance } from "../../support/registry/builders.ts";
import type { SecuredFleet } from "./secured-fleet.ts";
import type { SecuredLedger } from "./secured-ledger.ts";

const SERVICE = "churn";
const GAP_MS = 100;

/** A restarted replica settles only after its longest lease. */
const LEASE_MS = 20_000;
const RENEW_MS = 2_000;

/** An instance lives for about a minute, so it outlasts the replacement of a replica. */
const LIVING = 500;

/** How long a change may take to arrive everywhere, on a busy machine. */
const SPREAD_LIMIT_MS = 20_000;

type Api = Awaited<ReturnType<SecuredFleet["connect"]>>;

export interface Churn {
  /** Pauses the churn until all replicas have it, and records the differences that remain. */
  audit(when: string): Promise<void>;
  stop(): Promise<void>;
}

function leaseOf(id: string) {
  return { namespace: "default", service: SERVICE, instanceId: id, registrationId: id };
}

export async function startChurn(fleet: SecuredFleet, ledger: SecuredLedger): Promise<Churn> {
  const apis = await Promise.all(fleet.replicas.map((one) => fleet.connect(one)));
  const living: string[] = [];
  let [count, isStopped] = [0, false];
  /** The latest replacement or audit, so that the two never overlap. */
  let busy: Promise<void> = Promise.resolve();
  const atAny = async (first: number, call: (api: Api) => Promise<unknown>): Promise<void> => {
    for (let at = first; !isStopped; at++) {
      if (
        await call(apis[at % apis.length] as Api).then(
          () => true,
          () => false,
        )
      )
        return;
      await delay(GAP_MS);
    }
  };
  const replace = async (): Promise<void> => {
    const id = `churn-${count++}`;
    const registrationId = id as RegistrationId;
    const instance = anInstance({ id, service: SERVICE, registrationId, leaseMs: LEASE_MS });
    const registration = { instance, defaults: undefined, leaseToken: new Uint8Array() };
    await atAny(count, (api) => api.registry.register(registration));
    if (living.push(id) <= LIVING) return;
    const old = living.shift() ?? "";
    let attempts = 0;
    await atAny(count, (api) => {
      const isRepeated = attempts++ > 0;
      // A replica that stops may have removed the instance without responding. The audit checks the removal.
      return api.registry.deregister({ lease: leaseOf(old) }).catch((error: MeshError) => {
        if (!isRepeated || error.code !== "INSTANCE_NOT_FOUND") throw error;
      });
    });
  };
  const differencesAt = async (api: Api): Promise<string[]> => {
    const query = { namespace: "default", service: SERVICE, pageSize: 2 * LIVING };
    const { instances } = await api.registry.listInstances({ ...query, metadata: new Map() });
    const listed = new Set<string>(instances.map(({ instance }) => instance?.id ?? ""));
    return [
      ...living.filter((id) => !listed.has(id)).map((id) => `the registration of ${id}`),
      ...[...listed].filter((id) => !living.includes(id)).map((id) => `the removal of ${id}`),
    ];
  };
  const audit = async (when: string): Promise<void> => {
    for (const untilMs = performance.now() + SPREAD_LIMIT_MS; ; await delay(GAP_MS)) {
      const all = await Promise.all(apis.map((api) => differencesAt(api).catch(String)));
      const left = all.flat().filter((what) => !ledger.lost.has(what));
      if (left.length === 0) return;
      if (performance.now() < untilMs) continue;
      for (const what of left) ledger.lose(what, when);
      return;
    }
  };
  const renewing = setInterval(() => {
    const leases = living.map(leaseOf);
    for (const api of apis) api.registry.renew({ leases }).catch(() => undefined);
  }, RENEW_MS);
  const running = (async () => {
    for (; !isStopped; await delay(GAP_MS)) {
      busy = busy.then(replace);
      await busy;
    }
    for (const api of apis) api.close();
  })();
  const stop = (): Promise<void> => {
    isStopped = true;
    clearInterval(renewing);
    return running;
  };
  fleet.stage.onClose(stop);
  return {
    audit(when) {
      busy = busy.then(() => audit(when));
      return busy;
    },
    stop,
  };
}
