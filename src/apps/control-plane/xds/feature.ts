import type { Guard } from "../rights/guard.ts";
import { xdsServices } from "./io/xds-server.ts";
import { XdsAccess } from "./xds-access.ts";
import type { XdsSessions } from "./xds-sessions.ts";

export const xds = {
  open(parts: { guard: Guard; xds: XdsSessions }) {
    const api = new XdsAccess(parts.guard, parts.xds);
    return { api, grpc: () => xdsServices(api) };
  },
};
