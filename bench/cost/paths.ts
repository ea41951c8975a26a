/** The request paths whose cost can be measured. */

import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { openSite, weirGateway } from "../gateway/gateway.ts";
import { floorRelay } from "../proxy/node.ts";
import type { Launch, ProxySubject } from "../proxy/subject.ts";
import { variedMessages } from "../proxy/varied-requests.ts";
import { sidecarFor } from "../proxy/weir.ts";
import type { Traffic } from "./counted-load.ts";

export interface RequestPath extends Traffic {
  weir(program: string, launch: Launch): ProxySubject;
  floor(launch: Launch): ProxySubject;
  stop?(): void;
}

export function agentPath(): RequestPath {
  return {
    requests: variedMessages(),
    weir: (program, launch) => sidecarFor("http1", { program, ...launch }),
    floor: floorRelay,
  };
}

export async function gatewayPath(directory: string): Promise<RequestPath> {
  const { site, requests, ca } = await openSite(directory);
  const { cert, key } = site.certificate;
  return {
    ca,
    requests,
    weir: (program, launch) =>
      weirGateway("weir", site, mkdtempSync(join(directory, "gateway-")), { program, ...launch }),
    floor: (launch) => floorRelay(launch, ["--cert", cert, "--key", key]),
    stop: () => site.keys.stop(),
  };
}
