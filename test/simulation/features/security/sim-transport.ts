import type { MemberCallHandlers } from "../../../../src/apps/control-plane/identity/io/api/member-calls.ts";
import {
  type IdentityApi,
  type IdentityConnection,
  type IdentityTransport,
  trustAnchorsForPin,
} from "../../../../src/identity/member/identity-client.ts";
import type { MeshIdentity } from "../../../../src/identity/mesh-identity.ts";
import { MeshError } from "../../../../src/shared/core/mesh-error.ts";
import type { Random } from "../../../../src/shared/core/random.ts";
import { ANONYMOUS, principalOf } from "../../../../src/shared/listener/authenticator.ts";
import type { Principal } from "../../../../src/shared/listener/authorizer.ts";
import type { Clock } from "../../../../src/shared/timing/clock.ts";
import type { SimulatedMesh } from "../../world.ts";
import type { SimCaProcess } from "./ca-process.ts";

const TIMEOUT_MS = 5_000;
const MAX_DELAY_MS = 20;

/** How soon a client notices that its connection has ended. */
const NOTICE_MS = 2_000;

export interface SimTransportOptions {
  readonly world: SimulatedMesh;
  /** The clock of the member's process. */
  readonly clock: Clock;
  readonly random: Random;
  readonly find: (address: string) => SimCaProcess | undefined;
  /** Called when a member starts to follow a replica. @returns a callback for when the replica accepts the call */
  readonly greets: (replica: SimCaProcess) => () => void;
}

/** A client's certificate and trusted roots. Without `roots`, the client does not verify the server. */
interface ClientTls {
  readonly roots?: string;
  readonly cert?: string;
}

type Handler<T> = (
  calls: MemberCallHandlers,
  principal: Principal,
  signal: AbortSignal,
) => T | Promise<T>;

/** Simulates a member's transport to the identity service, including TLS and authentication checks. */
export function simTransport(options: SimTransportOptions): IdentityTransport {
  const connect = (address: string, shown: ClientTls) => new SimConnection(options, address, shown);
  const pinnedRoots: IdentityTransport["pinnedRoots"] = async (address, pin) =>
    trustAnchorsForPin((await connect(address, {}).api.getRoots({})).roots, pin, address);
  return {
    dialerOf: (identity: MeshIdentity) => (address) =>
      connect(address, { roots: identity.trust().roots, cert: identity.svids()[0].cert }),
    callWith: (address, roots, call) => call(connect(address, { roots }).api),
    callPinned: async (address, pin, call) =>
      call(connect(address, { roots: await pinnedRoots(address, pin) }).api),
    pinnedRoots,
  };
}

/** Like the real client's error. Its condition makes a member renew, and so catch up with a missed rotation. */
function handshakeError(why: string): MeshError {
  const detail = why.endsWith("not valid yet") ? {} : { info: { condition: "SERVER_DISTRUSTED" } };
  return new MeshError("UNREACHABLE", why, detail);
}

class SimConnection implements IdentityConnection {
  readonly #options: SimTransportOptions;
  readonly #replica: SimCaProcess | undefined;
  readonly #shown: ClientTls;
  readonly #whyFailed: string | undefined;
  readonly #closed = new AbortController();

  constructor(options: SimTransportOptions, address: string, shown: ClientTls) {
    this.#options = options;
    this.#replica = options.find(address);
    this.#shown = shown;
    this.#whyFailed =
      shown.roots && this.#replica?.whyUntrusted(shown.roots, options.clock.wallMs());
  }

  readonly api = {
    getRoots: () => this.#call((calls) => calls.getRoots()),
    join: (request, ms) => this.#call((calls) => calls.join(request, ""), ms),
    renewCertificates: (request, ms) => this.#call((calls) => calls.renewCertificates(request), ms),
    getTrust: (request, ms) => {
      const isFirst = request.knownVersion === 0n;
      const taken = isFirst && this.#replica ? this.#options.greets(this.#replica) : undefined;
      return this.#call((calls, principal, signal) => {
        const response = calls.getTrust(request, { principal, signal });
        taken?.();
        return response;
      }, ms);
    },
  } as Partial<IdentityApi> as IdentityApi;

  close(): void {
    this.#closed.abort();
  }

  #call<T>(handle: Handler<T>, timeoutMs = TIMEOUT_MS): Promise<T> {
    const { world, clock, random } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const endMs = clock.nowMs() + timeoutMs;
    const look = (): void => {
      if (!this.#replica?.process.isAlive) reject(new MeshError("UNREACHABLE", "it is gone"));
      else if (clock.nowMs() >= endMs) reject(new MeshError("TIMEOUT", "it does not answer"));
      else cancel = clock.after(NOTICE_MS, look);
    };
    let cancel = clock.after(MAX_DELAY_MS, look);
    const back = (end: () => void): unknown => clock.after(random() * MAX_DELAY_MS, end);
    this.#replica?.clock.after(random() * MAX_DELAY_MS, () => {
      this.#serve(handle).then(
        (response) => back(() => resolve(response)),
        (error: Error) => {
          if (!(error instanceof MeshError)) world.violate(`a member's call threw: ${error.stack}`);
          back(() => reject(error));
        },
      );
    });
    return promise.finally(() => cancel());
  }

  async #serve<T>(handle: Handler<T>): Promise<T> {
    const calls = this.#replica?.calls;
    if (calls === undefined) throw new MeshError("UNREACHABLE", "it speaks no TLS");
    if (this.#whyFailed) throw handshakeError(this.#whyFailed);
    const response = await handle(calls, this.#principal(), this.#closed.signal);
    // Authenticate again: the real server aborts a call whose credential is invalidated meanwhile.
    this.#principal();
    return response;
  }

  #principal(): Principal {
    const { cert } = this.#shown;
    const identity = (cert === undefined ? undefined : this.#replica?.identify(cert)) ?? ANONYMOUS;
    if (typeof identity === "string") throw new MeshError("UNAUTHENTICATED", identity);
    return principalOf(identity, "");
  }
}
