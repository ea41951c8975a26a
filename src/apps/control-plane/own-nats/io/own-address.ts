import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readJoinToken } from "../../../../core/identity/token-text.ts";
import {
  hostOf,
  isWildcard,
  joinHostPort,
  splitHostPort,
} from "../../../../core/model/host-port.ts";
import { errorMessage, MeshError } from "../../../../core/model/mesh-error.ts";
import { mainAddress } from "../../../../io/main-address.ts";
import type { LocalNetwork } from "../../../../ports/local-network.ts";

/** An empty file: the advertised address was one of the machine's own, and so no name and no translated address. */
const IS_LOCAL = "address-is-local";

export interface AddressFacts {
  readonly stateDir: string;
  readonly listen: string;
  readonly token: string | undefined;
  /** Of a replica that has joined: its address, and those of the others. */
  readonly natsMember: { readonly address: string; readonly others: readonly string[] } | undefined;
}

type Network = Pick<LocalNetwork, "has" | "routeTo">;

/** Where it listens, where it was before unless the machine has moved, or the address from which it reaches the cluster. */
export async function ownAddress(
  { stateDir, listen, token, natsMember }: AddressFacts,
  network: Network,
): Promise<string> {
  if (!isWildcard(listen)) return listen;
  const { port } = splitHostPort(listen);
  const { address: former = "", others = [] } = natsMember ?? {};
  if (former === "" && token !== undefined)
    return joinHostPort(await sourceTo(readJoinToken(token).addresses, network), port);
  // Without its key it has no address, and the CA says what to do.
  const host = hostOf(former || listen);
  const hasMoved = former !== "" && existsSync(join(stateDir, IS_LOCAL)) && !network.has(host);
  if (!hasMoved) return joinHostPort(host, port);
  return joinHostPort(others.length > 0 ? await sourceTo(others, network) : mainAddress(), port);
}

/** For the next start. */
export function noteAddress(stateDir: string, address: string, network: Network): void {
  const path = join(stateDir, IS_LOCAL);
  if (network.has(hostOf(address))) writeFileSync(path, "");
  else rmSync(path, { force: true });
}

async function sourceTo(addresses: readonly string[], network: Network): Promise<string> {
  let why = "the token names no replica";
  for (const address of addresses) {
    try {
      return (await network.routeTo(address)).source;
    } catch (error) {
      why = `there is no route to ${address}: ${errorMessage(error)}`;
    }
  }
  const message = `${why}; this replica finds its own address once the network is up, or takes it from --advertise`;
  throw new MeshError("UNREACHABLE", message);
}
