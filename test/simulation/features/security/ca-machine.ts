import type {
  ReplicaFiles,
  SignedAuthority,
} from "../../../../src/apps/control-plane/identity/io/state/signed-authority.ts";
import type { SavedResources } from "../../../../src/apps/control-plane/resources/resource-store.ts";
import type { ControlPlane } from "../../../../src/apps/control-plane/start.ts";
import { publicKeyOf } from "../../../../src/identity/tls/keys.ts";
import { MeshError } from "../../../../src/shared/core/mesh-error.ts";
import { saveResourcesOn } from "../../jetstream/sim-store.ts";
import type { SimProcess } from "../../sim-process.ts";
import type { SimReplica } from "../../sim-replica.ts";
import type { SimulatedMesh } from "../../world.ts";
import { SimCaProcess } from "./ca-process.ts";
import type { SimTls } from "./sim-tls.ts";

/** The delay before the supervisor restarts a replica that has exited. */
const RESTART_MS = 15_000;

/** The CA files and the resources in a replica's state directory. */
export interface StateFolder {
  readonly files: ReplicaFiles;
  readonly resources: SavedResources | undefined;
  /** Whether the directory has the marker that `weir restore` writes. */
  readonly isRestored: boolean;
}

/** The CA's files and clock on the machine of a replica. */
export class SimCaMachine {
  readonly replica: SimReplica;
  /** The offset of the wall clock that the CA reads. */
  offsetMs = 0;
  isRestored = false;
  /** The most recent CA process, which may be dead. */
  run: SimCaProcess | undefined;
  readonly #world: SimulatedMesh;
  readonly #tls: SimTls;
  #held: { readonly machine: number; readonly files: ReplicaFiles } | undefined;

  constructor(world: SimulatedMesh, replica: SimReplica, tls: SimTls) {
    this.#world = world;
    this.replica = replica;
    this.#tls = tls;
  }

  /** `undefined` after disk loss, or after the replica was revoked, when operators remove its CA file. */
  get files(): ReplicaFiles | undefined {
    return this.#held?.machine === this.replica.disk.machine ? this.#held.files : undefined;
  }

  set files(files: ReplicaFiles) {
    const publicKey = publicKeyOf(files.key);
    const isIn = files.state.authority.replicas.some((one) => one.publicKey === publicKey);
    this.#held = isIn ? { machine: this.replica.disk.machine, files } : undefined;
  }

  open(process: SimProcess): SimCaProcess {
    const clock = { ...process.clock, wallMs: () => process.clock.wallMs() + this.offsetMs };
    const { files } = this;
    let writing: Promise<unknown> = Promise.resolve();
    const save = (state: SignedAuthority): Promise<void> => {
      const written = writing.then(() => this.#save(process, { key: files?.key ?? "", state }));
      writing = written.catch(() => undefined);
      return written;
    };
    const remove = (): void => {
      this.isRestored = false;
    };
    const restoreMark = files && this.isRestored ? { remove } : undefined;
    this.run = new SimCaProcess({ process, clock, tls: this.#tls, files, save, restoreMark });
    return this.run;
  }

  started(plane: ControlPlane): void {
    const { run, replica } = this;
    run?.start(plane, (reason) =>
      run.clock.after(0, () => {
        this.#world.say(`${replica.name} ends: ${reason.slice(0, 60)}`);
        this.#held = undefined;
        replica.kill();
        replica.startIn(RESTART_MS);
      }),
    );
  }

  /** Restarts the replica on a new disk that contains `folder`, or is empty. */
  replace(folder?: StateFolder): void {
    const { replica } = this;
    if (replica.plane !== undefined) replica.kill();
    replica.disk.wipe();
    this.#world.ledger.died(replica.name, replica.disk);
    // Counted as a lost disk, because some registry invariants are relaxed after that fault.
    this.#world.count("lost_disk");
    this.isRestored = folder?.isRestored ?? false;
    if (folder !== undefined) this.files = folder.files;
    if (folder?.resources !== undefined) saveResourcesOn(replica.disk, folder.resources);
    replica.startIn(500);
  }

  #save(process: SimProcess, files: ReplicaFiles): Promise<void> {
    const { disk } = this.replica;
    return new Promise((resolve, reject) => {
      process.clock.after(disk.latencyMs[1], () => {
        if (disk.isFull)
          return reject(new MeshError("STORAGE_FAILED", "no space left on the disk"));
        this.files = files;
        resolve();
      });
    });
  }
}
