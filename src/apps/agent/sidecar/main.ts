import { existsSync, rmSync } from "node:fs";
import { joinHostPort } from "../../../core/model/host-port.ts";
import { startAdmin } from "../../../io/http/admin-listener.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { AgentConfig } from "../config.ts";
import { type SidecarOptions, startSidecar } from "./sidecar.ts";

/** Opens the port for the kubelet. @returns closes it. @throws MeshError LISTEN_FAILED */
export async function openSidecar(
  { host, port, leaveFile }: NonNullable<AgentConfig["sidecar"]>,
  agent: Pick<SidecarOptions, "isReady" | "isServing" | "leave">,
): Promise<() => Promise<void>> {
  // The volume outlives a restart of the container.
  rmSync(leaveFile, { force: true });
  const sidecar = startSidecar({ ...agent, clock, isAskedToLeave: () => existsSync(leaveFile) });
  const listener = await startAdmin(joinHostPort(host, port), sidecar.pages).catch(
    (error: unknown) => {
      sidecar.stop();
      throw error;
    },
  );
  return () => {
    sidecar.stop();
    return listener.stop();
  };
}
