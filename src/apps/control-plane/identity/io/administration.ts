import { randomBytes } from "node:crypto";
import { bearerTokenText, joinTokenText } from "../../../../core/identity/token-text.ts";
import { SECURITY_MODES } from "../../../../core/identity/trust.ts";
import { parseHostPort } from "../../../../core/model/host-port.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { echo } from "../../../../core/model/text.ts";
import { invalidArgument } from "../../../../core/model/violations.ts";
import { digestOf } from "../../../../io/identity/keys.ts";
import type { Clock } from "../../../../ports/clock.ts";
import {
  type Authority,
  activeRoot,
  LEAF_LIFE,
  type Token,
  withNewGeneration,
  withRevoked,
  withRotationFinished,
} from "../core/authority.ts";
import { idsOfHolder, newToken, type TokenWish, withToken } from "../core/tokens.ts";
import type { Signer, SigningPair } from "../ports/signer.ts";
import { newTokenId, type OpenAuthority, rotated } from "./roots.ts";
import type { SharedAuthority } from "./shared-authority.ts";

export interface Rotation {
  /** `root`, `compromised`, `finish` or `issuers`. */
  readonly step: string;
  readonly own: SigningPair | undefined;
  readonly leafLifeMs: number | undefined;
}

/** One step of `weir ca rotate`. @throws MeshError INVALID_ARGUMENT */
export async function afterRotation(
  open: OpenAuthority,
  { step, own, leafLifeMs }: Rotation,
  sign: Signer,
  nowMs: number,
): Promise<OpenAuthority> {
  checkLeafLife(leafLifeMs);
  const isRoot = step === "root" || step === "compromised";
  if (!isRoot && step !== "issuers" && step !== "finish")
    throw wrong("step", `${echo(step)} is none of root, compromised, finish, issuers`);
  if (!isRoot && own !== undefined) throw wrong("ca_cert", "is for a new root only");
  if (isRoot && own === undefined && activeRoot(open.authority).isOwn)
    throw wrong(
      "ca_cert",
      "the root is the team's own CA; give the next one with --ca-cert and --ca-key",
    );
  let next = open;
  if (isRoot) next = await rotated(open, { own, sign, nowMs, isCompromised: step !== "root" });
  if (step === "finish") next = { ...open, authority: withRotationFinished(open.authority, nowMs) };
  if (step !== "issuers" && leafLifeMs === undefined) return next;
  return { ...next, authority: withNewGeneration(next.authority, nowMs, leafLifeMs) };
}

/** @throws MeshError INVALID_ARGUMENT */
export function checkLeafLife(ms: number = LEAF_LIFE.defaultMs): void {
  if (ms < LEAF_LIFE.minMs || ms > LEAF_LIFE.maxMs)
    throw wrong("certificate_ttl", "must be 5 s..30 days");
}

export interface AdministrationOptions {
  readonly shared: SharedAuthority;
  readonly sign: Signer;
  readonly clock: Clock;
  /** The ids of the other replicas that are alive, and the addresses that all advertise. */
  readonly replicas: () => {
    readonly ids: readonly string[];
    readonly addresses: readonly string[];
  };
}

/** What operators change. Methods throw MeshError. */
export class Administration {
  readonly #options: AdministrationOptions;

  constructor(options: AdministrationOptions) {
    this.#options = options;
  }

  /** @param given addresses of the control plane, for a cluster whose replicas advertise none */
  async createToken(
    wish: TokenWish,
    given: readonly string[],
    createdBy: string,
  ): Promise<{ readonly text: string; readonly token: Token }> {
    if (given.length > 16 || !given.every((one) => parseHostPort(one)?.port))
      throw wrong("addresses", "must be at most 16 of HOST:PORT");
    const [id, secret] = [newTokenId(), randomBytes(24).toString("base64url")];
    const made = { id, secretHash: digestOf(secret), createdBy };
    const token = newToken(wish, made, this.#options.clock.wallMs());
    const { pin } = activeRoot(await this.#change((one, nowMs) => withToken(one, token, nowMs)));
    const advertised = this.#options.replicas().addresses;
    const parts = { id, secret, pin, addresses: advertised.length > 0 ? advertised : given };
    return { token, text: token.isBearer ? bearerTokenText(parts) : joinTokenText(parts) };
  }

  async deleteToken(id: string): Promise<void> {
    await this.#change((authority) => {
      const tokens = authority.tokens.filter((token) => token.id !== id);
      if (tokens.length < authority.tokens.length) return { ...authority, tokens };
      throw new MeshError(
        "RESOURCE_NOT_FOUND",
        "no token has that id; `weir token list` shows them",
      );
    });
  }

  /** @returns the identities of that name, if they are known, and the ids of the replicas that this removed */
  async revoke(name: string): Promise<{ ids: string[]; replicaIds: string[] }> {
    if (!/^(k8s-)?[0-9a-f]{10}(\.[0-9a-f]{16})?$/.test(name))
      throw wrong(
        "name",
        "must be a token's id of `weir token list`, or a holder of `weir whoami` or the audit log",
      );
    const before = this.#options.shared.current.authority.replicas;
    let ids: string[] = [];
    const { replicas } = await this.#change((one, nowMs) => {
      ids = idsOfHolder(one, name);
      return withRevoked(one, name, nowMs);
    });
    const gone = before.filter(({ holder }) => !replicas.some((one) => one.holder === holder));
    return { ids, replicaIds: gone.map(({ replicaId }) => replicaId) };
  }

  async rotate(rotation: Rotation): Promise<void> {
    const { shared, sign, clock } = this.#options;
    await shared.update((open) => afterRotation(open, rotation, sign, clock.wallMs()));
  }

  async setMode(text: string): Promise<void> {
    const mode = SECURITY_MODES.find((one) => one === text);
    if (mode === undefined) throw wrong("mode", `${echo(text)} is neither permissive nor strict`);
    const { shared, replicas } = this.#options;
    const { authority } = shared.current;
    if (mode === "strict" && authority.mode !== mode) {
      const joined = new Set(authority.replicas.map(({ replicaId }) => replicaId));
      const others = replicas().ids.filter((id) => !joined.has(id));
      const remedy = "restart each with --join and a token of `weir token create --role replica`";
      if (others.length > 0)
        throw wrong("mode", `strict would cut off the replicas ${others.join(", ")}; ${remedy}`);
      await shared.signResources();
    }
    await this.#change((one) => (one.mode === mode ? one : { ...one, mode }));
  }

  async #change(change: (authority: Authority, nowMs: number) => Authority): Promise<Authority> {
    const { shared, clock } = this.#options;
    const after = await shared.update((open) => ({
      ...open,
      authority: change(open.authority, clock.wallMs()),
    }));
    return after.authority;
  }
}

function wrong(field: string, description: string): MeshError {
  return invalidArgument([{ field, description }]);
}
