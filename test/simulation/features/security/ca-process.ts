import { validateToken } from "../../../../src/apps/control-plane/identity/core/tokens.ts";
import { MemberCallHandlers } from "../../../../src/apps/control-plane/identity/io/api/member-calls.ts";
import { ClusterCa } from "../../../../src/apps/control-plane/identity/io/cluster-ca.ts";
import type { RestoreMark } from "../../../../src/apps/control-plane/identity/io/revocation/stale-state-gate.ts";
import type {
  ReplicaFiles,
  SignedAuthority,
} from "../../../../src/apps/control-plane/identity/io/state/signed-authority.ts";
import { authorityStore } from "../../../../src/apps/control-plane/identity/resource-authority-store.ts";
import { UnjoinedReplicaGate } from "../../../../src/apps/control-plane/identity/unjoined.ts";
import type { ControlPlane } from "../../../../src/apps/control-plane/start.ts";
import { readJoinToken } from "../../../../src/identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../src/identity/tls/keys.ts";
import { MeshError } from "../../../../src/shared/core/mesh-error.ts";
import {
  ANONYMOUS,
  Authenticator,
  type CallerIdentity,
  principalOf,
} from "../../../../src/shared/listener/authenticator.ts";
import type { MeshMember } from "../../../../src/shared/listener/mesh-callers.ts";
import type { Clock } from "../../../../src/shared/timing/clock.ts";
import { quietLog } from "../../../support/control-plane/control-plane.ts";
import type { SimProcess } from "../../sim-process.ts";
import { simSigner } from "./sim-signer.ts";
import type { SimTls } from "./sim-tls.ts";

export interface SimCaProcessOptions {
  readonly process: SimProcess;
  readonly clock: Clock;
  readonly tls: SimTls;
  /** The CA files; `undefined` on an empty disk. */
  readonly files: ReplicaFiles | undefined;
  readonly restoreMark: RestoreMark | undefined;
  readonly save: (state: SignedAuthority) => Promise<void>;
}

const STRANGER = { certificateName: undefined };

/** The CA of one replica process, wired as in `weir server`, with its port's authentication checks. */
export class SimCaProcess {
  readonly process: SimProcess;
  readonly clock: Clock;
  readonly ca: ClusterCa | undefined;
  readonly unjoined: UnjoinedReplicaGate | undefined;
  readonly isRestored: boolean;
  readonly #tls: SimTls;
  readonly #authenticator: Authenticator;
  /** Caches verified members by certificate chain, as a connection would. */
  readonly #verified = new Map<string, MeshMember>();
  #plane: ControlPlane | undefined;

  constructor({ process, clock, tls, files, save, restoreMark }: SimCaProcessOptions) {
    this.process = process;
    this.clock = clock;
    this.isRestored = restoreMark !== undefined;
    this.#tls = tls;
    this.ca =
      files &&
      new ClusterCa({
        files,
        save,
        restoreMark,
        clock,
        log: quietLog,
        replicaId: process.name,
        hosts: [],
        signer: { sign: simSigner, stop: () => undefined },
        allowsStrangers: true,
        newKey: () => Promise.reject(new Error("no step replaces a replica's key")),
      });
    this.unjoined = files ? undefined : new UnjoinedReplicaGate();
    this.#authenticator = new Authenticator(undefined, this.ca ? { mesh: this.ca.callers } : {});
  }

  /** @param end called when the process has to end */
  start(plane: ControlPlane, end: (reason: string) => void): void {
    this.#plane = plane;
    this.unjoined?.follow(plane.resources.store, quietLog, end);
    this.ca?.whenRevoked(end);
    this.ca?.start(authorityStore(plane.resources), () => ({
      ids: [],
      addresses: [],
    }));
  }

  get hasReadStore(): boolean {
    return this.#plane?.resources.store.state.isWritable === true;
  }

  get calls(): MemberCallHandlers | undefined {
    return (
      this.ca && this.#plane && new MemberCallHandlers(this.ca, this.#plane.access.guard, quietLog)
    );
  }

  /** @returns why a client that trusts `roots` rejects this replica's certificate; `undefined` if it accepts */
  whyUntrusted(roots: string, wallMs: number): string | undefined {
    const cert = this.ca?.callers.certificates.current().cert ?? "";
    const why = this.#tls.whyUnverified(cert, roots, wallMs);
    return why && `the certificate of ${this.process.name} ${why}`;
  }

  /** @returns the caller's identity, or the reason why the certificate chain is rejected */
  identify(chain: string): CallerIdentity | string {
    if (this.ca === undefined) return "this replica has no CA";
    const peer = { ...STRANGER, member: this.#memberOf(this.ca, chain) };
    const authenticator = this.#authenticator;
    return (
      authenticator.whyRefused(peer, undefined) ?? authenticator.authenticate(peer, undefined) ?? ""
    );
  }

  acceptsCertificate(chain: string): boolean {
    const identity = this.identify(chain);
    return typeof identity === "object" && this.#serves(identity);
  }

  acceptsBearer(text: string): boolean {
    const identity = this.#authenticator.authenticate(STRANGER, text);
    return identity?.member !== undefined && this.#serves(identity);
  }

  acceptsJoinToken(id: string, text: string): boolean {
    const { ca } = this;
    if (ca === undefined || ca.staleStateGate.whyOutdated !== undefined) return false;
    const shown = { id, secretHash: sha256Base64Url(readJoinToken(text).secret), isBearer: false };
    return typeof validateToken(ca.shared.current.authority, shown, ca.members.nowMs) === "object";
  }

  acceptsStranger(): boolean {
    return this.ca?.callers.isStrict !== true && this.#serves(ANONYMOUS);
  }

  #serves(identity: CallerIdentity): boolean {
    try {
      this.#plane?.access.guard.allowAll(principalOf(identity, ""), "inspect");
      return true;
    } catch (error) {
      if (error instanceof MeshError) return false;
      throw error;
    }
  }

  #memberOf({ callers }: ClusterCa, chain: string): MeshMember | string {
    const [leaf] = this.#tls.parse(chain);
    if (leaf === undefined) return "that is no certificate";
    const roots = callers.certificates.current().clientCa ?? "";
    const why = this.#tls.whyUnverified(chain, roots, this.clock.wallMs());
    if (why !== undefined) return `that certificate ${why}`;
    const member = this.#verified.get(chain) ?? callers.ofCertificate(leaf.raw, true);
    if (typeof member === "object") this.#verified.set(chain, member);
    return member;
  }
}
