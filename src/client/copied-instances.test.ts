import { expect, test } from "vitest";
import { FakeControlPlaneApi } from "../../test/support/cli/fake-control-plane-api.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import type { Log } from "../shared/log/log.ts";
import type { LeaseIdentifier } from "./attach-source.ts";
import { renewImportedLeases } from "./copied-instances.ts";

const LOG = { debug: () => undefined } as unknown as Log;

function leasesOf(ids: readonly string[]): LeaseIdentifier[] {
  const service = { namespace: "default", service: "orders", registrationId: "r" };
  return ids.map((instanceId) => ({ ...service, instanceId }));
}

/** A fake control plane that does not know the ids `lost…`, and rejects any batch with the id `foreign`. */
function stage() {
  const api = new FakeControlPlaneApi();
  const batches: string[][] = [];
  api.registry.renew = async ({ leases }) => {
    const ids = leases.map(({ instanceId }) => instanceId);
    if (ids.includes("foreign")) throw new MeshError("PERMISSION_DENIED", "it has another owner");
    batches.push(ids);
    return {
      results: ids.map((id) => (id.startsWith("lost") ? "not-found" : "renewed")),
      partitioned: false,
    };
  };
  return { api, batches };
}

test("an imported instance that another client owns does not block the renewal of other leases", async () => {
  const { api, batches } = stage();
  const leases = leasesOf(["a", "foreign", "b", "c", "d"]);
  expect(await renewImportedLeases(api, leases, () => undefined, LOG)).toBe(true);
  expect(batches.flat()).toEqual(["a", "b", "c", "d"]);
});

test("imported instances that the control plane has lost are registered again, even if one of them fails", async () => {
  const { api, batches } = stage();
  const ids = ["lost-1", ...Array.from({ length: 1_000 }, (_, i) => `i-${i}`), "lost-2"];
  const restored: string[] = [];
  const restore = async ({ instanceId }: LeaseIdentifier) => {
    restored.push(instanceId);
    if (instanceId === "lost-1") throw new MeshError("LIMIT_REACHED", "it is full");
  };
  expect(await renewImportedLeases(api, leasesOf(ids), restore, LOG)).toBe(false);
  expect(batches.map(({ length }) => length)).toEqual([1_000, 2]);
  expect(restored).toEqual(["lost-1", "lost-2"]);
});
