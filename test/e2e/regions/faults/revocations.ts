import { setTimeout as delay } from "node:timers/promises";
import {
  idAndHolderOf,
  readIdentity,
  type SavedIdentity,
} from "../../../../src/identity/member/identity-folder.ts";
import { admits } from "../checks/probes.ts";
import { describeFlow } from "../history.ts";
import { LIMITS_MS, PATIENCE_MS } from "../observer.ts";
import { IMPORTS, type RegionName } from "../topology.ts";
import type { World } from "../world.ts";

/** Revokes a caller that keeps presenting its certificate. @returns a check that it is still refused */
export async function revokeCaller(world: World, name: RegionName): Promise<() => Promise<void>> {
  const { observer } = world;
  const region = world.regions[name];
  const [revoked, valid] = [await region.newIdentity("web"), await region.newIdentity("web")];
  const hostsThat = async (isAdmitted: boolean, identity: SavedIdentity): Promise<string[]> => {
    const hosts = IMPORTS[name].flatMap((other) => world.hostsOf(other));
    const verdicts = await Promise.all(hosts.map((host) => admits(host, "orders", identity)));
    return hosts.filter((_, i) => verdicts[i] === isAdmitted).map((host) => host.name);
  };
  const expectAdmitted = async (identity: SavedIdentity): Promise<void> => {
    const refusing = await hostsThat(false, identity);
    observer.expect(
      "trust/revoked-caller",
      refusing.length === 0,
      `${refusing} refused a valid caller of ${name}`,
    );
  };
  const expectRefused = async (): Promise<void> => {
    const admitting = await hostsThat(true, revoked);
    observer.expectRefused(
      "trust/revoked-caller",
      admitting.length > 0,
      `a revoked caller of ${name} at ${admitting}`,
    );
  };
  await expectAdmitted(revoked);
  observer.fault("trust", `revocation of a caller in ${name}`);
  await region.weir("token", "revoke", idAndHolderOf(revoked).holder);
  const refused = observer.expectWithin(
    "trust/revoked-caller",
    LIMITS_MS.revocation,
    "the other regions refuse it",
    () => hostsThat(true, revoked),
  );
  await Promise.race([
    refused,
    delay(observer.isTimed ? LIMITS_MS.revocation : PATIENCE_MS, undefined, { ref: false }),
  ]);
  await Promise.all([expectRefused(), expectAdmitted(valid), refused]);
  return expectRefused;
}

/** Revokes a host that keeps running. Its agent then holds drains for 30 s, like any disconnected agent. */
export async function revokeHost(world: World, name: RegionName): Promise<void> {
  const { observer, load } = world;
  const [host] = world.hostsOf(name);
  const { holder } = idAndHolderOf(
    readIdentity(host.region.path(host.name, "identity")) as SavedIdentity,
  );
  observer.fault("trust", `revocation of ${host.name}`);
  await host.region.weir("token", "revoke", holder);
  await delay(LIMITS_MS.revocation);
  const flows = load.flows.filter(({ to }) => to === name);
  for (let round = 0; round < 5; round++) {
    for (const request of await Promise.all(flows.map((flow) => load.send(flow))))
      observer.expectRefused(
        "trust/revoked-instance",
        request.answer?.host === host.name,
        `${describeFlow(request)} at the revoked ${host.name}`,
      );
  }
}
