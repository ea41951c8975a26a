import { existsSync } from "node:fs";
import { join as joinPath } from "node:path";
import { MeshError } from "../shared/core/mesh-error.ts";
import { NO_IDENTITY } from "../shared/core/trust.ts";
import type { Log } from "../shared/log/log.ts";
import { systemClock as clock } from "../shared/timing/system-clock.ts";
import { parseJoinToken } from "./core/token-text.ts";
import type { JoinSettings } from "./member/join-credential.ts";
import type { IdentityHandle } from "./member/open-identity.ts";

export interface IdentitySettings extends JoinSettings {
  readonly identity?: string | undefined;
  /** `""` if there is no state directory. */
  readonly stateDir: string;
  readonly controlPlane: readonly string[];
  readonly isControlPlaneDefault?: boolean;
}

export interface JoinedIdentity extends IdentityHandle {
  /** The control plane addresses to use instead of the `controlPlane` setting. */
  readonly controlPlane: string[];
}

/**
 * Opens the identity of an agent or the library. The identity code is only loaded if there is an identity.
 * @param patienceMs how long a join waits for a control plane
 * @returns `undefined` for a program that has not joined. @throws MeshError
 */
export async function openJoinedIdentity(
  settings: IdentitySettings,
  log: Log,
  patienceMs: number,
  signal?: AbortSignal,
): Promise<JoinedIdentity | undefined> {
  const { identity, stateDir, controlPlane, isControlPlaneDefault } = settings;
  const join = settings.join ?? settings.joinTokenFile ?? settings.joinPin;
  const folder = identity ?? (stateDir === "" ? NO_IDENTITY : joinPath(stateDir, "identity"));
  if (folder === NO_IDENTITY) {
    if (join === undefined) return undefined;
    const message =
      "a join needs a folder for what the token is traded for: set `identity` or `stateDir`";
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  if ((join ?? identity) === undefined && !existsSync(joinPath(folder, "identity")))
    return undefined;
  const { openIdentity, savedReplicas } = await import("./member/open-identity.ts");
  const saved = isControlPlaneDefault ? savedReplicas(folder) : [];
  const isOfToken = (parseJoinToken(settings.join ?? "")?.addresses.length ?? 0) > 0;
  const addresses = [
    ...new Set([...saved, ...(isOfToken || saved.length === 0 ? controlPlane : [])]),
  ];
  const opened = await openIdentity({
    ...settings,
    folder,
    addresses,
    clock,
    log,
    patienceMs,
    signal,
  });
  return { ...opened, controlPlane: addresses };
}
