import { Resolver } from "node:dns";
import { lstatSync, readFileSync, readlinkSync } from "node:fs";
import { isIP } from "node:net";
import { dirname, resolve } from "node:path";

const MAX_LINKS = 8;

/**
 * Returns a function that reads the current DNS servers, which DHCP or a VPN may change. A container has only a copy of
 * the host's file. If that copy differs from the start, Docker's `dns` setting has chosen the servers.
 * @param root the folder in which the agent's container has the host's `/etc` and `/run`
 * @param readOwn by default uses a new resolver, because only that reads the agent's own file again
 */
export function followNameServers(
  root = "/host",
  readOwn = (): string[] => new Resolver().getServers(),
): () => readonly string[] {
  const readHost = (): string[] =>
    (readHostFile(root, "/etc/resolv.conf").match(/(?<=^nameserver[ \t]+)\S+/gm) ?? []).filter(
      (server) => isIP(server) !== 0,
    );
  if (readHost()[0] !== readOwn()[0]) return readOwn;
  return () => {
    const servers = readHost();
    return servers.length > 0 ? servers : readOwn();
  };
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
