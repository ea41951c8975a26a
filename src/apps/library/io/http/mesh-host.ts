import { MESH_DOMAIN } from "../../../../routing/core/match.ts";
import { withoutPort } from "../../../../shared/core/host-port.ts";

/** @returns host and port of a URL that names a service; `""` for any other URL. */
export function meshHost(url: string): string {
  const host = URL.canParse(url) ? new URL(url).host : "";
  const name = withoutPort(host).replace(/\.$/, "");
  return name.endsWith(`.${MESH_DOMAIN}`) ? host : "";
}
