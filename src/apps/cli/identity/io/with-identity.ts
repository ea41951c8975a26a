import type { ControlPlaneAccessSettings } from "../../../../client/control-plane-access.ts";
import type { ManagedIdentity } from "../../../../identity/member/managed-identity.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { identityFolderOf } from "./joined-servers.ts";

/** The delay before certificate renewal and trust updates start. Commands that end sooner need neither. */
const FOLLOW_AFTER_MS = 2_000;

const loaded = new Map<string, Promise<ManagedIdentity>>();

/** Loads the configured identity, renews it if due, and keeps renewing it while the command runs. @throws MeshError */
export async function withIdentity(
  settings: ControlPlaneAccessSettings,
  deps: { readonly addresses: readonly string[]; readonly clock: Clock; readonly log: Log },
): Promise<ControlPlaneAccessSettings> {
  const folder = settings.member ? undefined : identityFolderOf(settings);
  if (folder === undefined) return settings;
  const kept = loaded.getOrInsertComputed(folder, () => loadFreshIdentity(folder, deps));
  return { ...settings, identity: folder, member: await kept };
}

async function loadFreshIdentity(
  folder: string,
  deps: Parameters<typeof withIdentity>[1],
): Promise<ManagedIdentity> {
  const [{ loadIdentity }, { followTrust }, { refreshIdentityOnce: catchUp }] = await Promise.all([
    import("../../../../identity/member/open-identity.ts"),
    import("../../../../identity/member/follow-trust.ts"),
    import("../../../../identity/member/catch-up.ts"),
  ]);
  const identity = await loadIdentity({ ...deps, folder });
  await catchUp(identity).catch((error: unknown) => {
    // Ignore the error while the certificate is valid, because the command's own call reports a clearer error.
    const isOver = identity.svids()[0].expiresAtMs <= deps.clock.wallMs();
    if (isOver || !(error instanceof MeshError)) throw error;
  });
  setTimeout(() => {
    identity.keepFresh();
    followTrust(identity, deps.clock);
  }, FOLLOW_AFTER_MS).unref();
  return identity;
}
