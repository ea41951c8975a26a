import type { TlsDialer } from "../../../../identity/tls/endpoint-tls.ts";
import type { ChannelServices } from "../../../../proxy/upstream/channel-balancing.ts";
import { BoundedMap } from "../../../../shared/core/bounded-map.ts";

/** The name of an unnamed mesh. Targets without a mesh name use this mesh if several are open. */
export const DEFAULT_MESH_NAME = "default";

/** The number of closed mesh names remembered for error messages. The limit prevents a memory leak. */
const MAX_CLOSED_NAMES = 100;

export interface RegisteredMesh {
  readonly name: string;
  readonly services: ChannelServices;
  readonly retryUnavailable: boolean;
  readonly dialer?: TlsDialer | undefined;
  readonly isOpen: boolean;
}

/** If `isFinal` is set, waiting will not resolve the problem. */
export interface MeshLookupFailure {
  readonly problem: string;
  readonly isFinal: boolean;
}

/** The meshes of this process, so that gRPC clients can find a mesh from their target string alone. */
export class MeshRegistry {
  readonly #open = new Set<RegisteredMesh>();
  readonly #closedNames = new BoundedMap<string, true>(MAX_CLOSED_NAMES);
  readonly #listeners = new Set<() => void>();

  /** @returns a function that closes the mesh; a second call does nothing */
  open(
    name: string,
    services: ChannelServices,
    retryUnavailable: boolean,
    dialer?: TlsDialer,
  ): () => void {
    const mesh = { name, services, retryUnavailable, dialer, isOpen: true };
    this.#open.add(mesh);
    this.#closedNames.delete(name);
    this.#tell();
    return () => {
      if (!this.#open.delete(mesh)) return;
      mesh.isOpen = false;
      this.#closedNames.set(name, true);
      this.#tell();
    };
  }

  /** @param name the mesh name in the target; `undefined` selects the only open mesh, or else the default mesh */
  find(name: string | undefined): RegisteredMesh | MeshLookupFailure {
    const called = [...this.#open].filter((mesh) => name === undefined || mesh.name === name);
    const [only, ...others] = called;
    if (only !== undefined && others.length === 0) return only;
    if (only === undefined) return this.#noneCalled(name);
    if (name !== undefined) return ambiguous(`${called.length} open meshes are called "${name}"`);
    const defaults = called.filter((mesh) => mesh.name === DEFAULT_MESH_NAME);
    const [chosen] = defaults;
    if (chosen !== undefined && defaults.length === 1) return chosen;
    const names = called.map((mesh) => `"${mesh.name}"`).join(", ");
    return ambiguous(`several meshes are open in this process: ${names}`);
  }

  /** Calls `listener` when a mesh opens or closes. @returns a function that unsubscribes */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #noneCalled(name: string | undefined): MeshLookupFailure {
    const wasClosed = name === undefined ? this.#closedNames.size > 0 : this.#closedNames.has(name);
    const called = name === undefined ? "" : ` "${name}"`;
    if (wasClosed) {
      return { problem: `the mesh${called} is closed: call Mesh.connect again`, isFinal: true };
    }
    if (this.#open.size === 0) {
      const problem = "no mesh is open in this process: call Mesh.connect first";
      return { problem, isFinal: false };
    }
    const names = Array.from(this.#open, (mesh) => `"${mesh.name}"`).join(", ");
    return { problem: `no mesh${called} is open in this process, only ${names}`, isFinal: false };
  }

  #tell(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

function ambiguous(what: string): MeshLookupFailure {
  const fix =
    "give each its own name in Mesh.connect, and name the one that is meant: weir://MESH/SERVICE";
  return { problem: `${what}: ${fix}`, isFinal: true };
}
