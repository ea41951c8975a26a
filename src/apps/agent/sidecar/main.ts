import { existsSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { joinHostPort } from "../../../core/model/host-port.ts";
import { startAdmin } from "../../../io/http/admin-listener.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { AgentConfig } from "../config.ts";
import { type SidecarOptions, startSidecar } from "./sidecar.ts";

/** Opens the port for the kubelet. @returns closes it. @throws MeshError LISTEN_FAILED */
export async function openSidecar(
  { host, port, leaveFile }: NonNullable<AgentConfig["sidecar"]>,
  agent: Pick<SidecarOptions, "isReady" | "isConnected" | "isServing" | "leave">,
): Promise<() => Promise<void>> {
  // The volume outlives a restart of the container.
  rmSync(leaveFile, { force: true });
  const fileOf = (step: string): string => join(dirname(leaveFile), step);
  const steps = {
    has: (step: string) => existsSync(fileOf(step)),
    add: (step: string) => writeFileSync(fileOf(step), ""),
  };
  const isAskedToLeave = () => existsSync(leaveFile);
  const sidecar = startSidecar({ ...agent, clock, steps, isAskedToLeave });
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
