import type { Guard } from "../rights/guard.ts";
import { xdsEncoder } from "./io/encoder.ts";
import { xdsServices } from "./io/xds-server.ts";
import { XdsAccess } from "./xds-access.ts";
import { XdsSessions, type XdsSessionsOptions } from "./xds-sessions.ts";

export const xds = {
  assemble: (parts: Omit<XdsSessionsOptions, "encoder">) => ({
    xds: new XdsSessions({ ...parts, encoder: xdsEncoder }),
  }),
  open(parts: { guard: Guard; xds: XdsSessions }) {
    const api = new XdsAccess(parts.guard, parts.xds);
    return { api, grpc: () => xdsServices(api), endStreams: () => parts.xds.end() };
  },
};
