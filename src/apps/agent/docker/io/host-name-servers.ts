import { Resolver } from "node:dns";
import { lstatSync, readFileSync, readlinkSync } from "node:fs";
import { isIP } from "node:net";
import { dirname, resolve } from "node:path";

const MAX_LINKS = 8;

/**
 * Reads the host's current DNS servers, which DHCP or a VPN may have changed. A container has only a copy of the file.
 * @param root the folder in which the agent's container has the host's `/etc` and `/run`
 */
export function readHostNameServers(root = "/host"): readonly string[] {
  const servers = (
    readHostFile(root, "/etc/resolv.conf").match(/(?<=^nameserver[ \t]+)\S+/gm) ?? []
  ).filter((server) => isIP(server) !== 0);
  // Only a new resolver reads the agent's own file again.
  return servers.length > 0 ? servers : new Resolver().getServers();
}

/** Follows symbolic links within `root`. @returns `""` if the file is not mounted */
function readHostFile(root: string, first: string): string {
  try {
    let path = first;
    for (let links = 0; links < MAX_LINKS && lstatSync(root + path).isSymbolicLink(); links++)
      path = resolve(dirname(path), readlinkSync(root + path)).replace(/^\/var\/run\//, "/run/");
    return readFileSync(root + path, "utf8");
  } catch {
    return "";
  }
}
