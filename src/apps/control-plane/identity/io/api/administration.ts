import { randomBytes } from "node:crypto";
import { bearerTokenText, joinTokenText } from "../../../../../identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../../identity/tls/keys.ts";
import { parseHostPort } from "../../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { quoteUntrusted } from "../../../../../shared/core/text.ts";
import { isRevoked, SECURITY_MODES } from "../../../../../shared/core/trust.ts";
import { invalidArgument } from "../../../../../shared/core/violations.ts";
import type { Principal } from "../../../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { type Authority, activeRoot, type TokenRecord, trustOf } from "../../core/authority.ts";
import { creatorChainFor } from "../../core/holders.ts";
import { checkNatsMembersLeft } from "../../core/nats-members.ts";
import { withTokensDeleted } from "../../core/refusals.ts";
import { planRevocation, type RevocationPlan, withRevocation } from "../../core/revocation.ts";
import { newToken, type TokenOptions, withToken } from "../../core/tokens.ts";
import type { Signer } from "../../signer.ts";
import {
  applyRotationStep,
  type RotationRequest,
  rotationNotes,
} from "../certificates/rotation-steps.ts";
import { newTokenId } from "../enrolment/names.ts";
import type { SharedAuthority } from "../state/shared-authority.ts";

export interface AdministrationOptions {
  readonly shared: SharedAuthority;
  readonly sign: Signer;
  readonly clock: Clock;
  /** Returns the ids of the other live replicas, and the advertised addresses of all replicas. */
  readonly replicas: () => {
    readonly ids: readonly string[];
    readonly addresses: readonly string[];
  };
}

export interface RevocationRequest {
  readonly name: string;
  /** Also invalidates the tokens that the target joined with or created, and the holders of the created tokens. */
  readonly all: boolean;
  readonly validateOnly: boolean;
}

/** The token record stores only a hash of the secret. @throws MeshError INVALID_ARGUMENT */
export function mintToken(
  params: TokenOptions,
  maker: Pick<TokenRecord, "createdBy" | "makers">,
  nowMs: number,
): { readonly token: TokenRecord; readonly secret: string } {
  const secret = randomBytes(24).toString("base64url");
  const made = { ...maker, id: newTokenId(), secretHash: sha256Base64Url(secret) };
  return { token: newToken(params, made, nowMs), secret };
}

export class CaAdministration {
  readonly #options: AdministrationOptions;

  constructor(options: AdministrationOptions) {
    this.#options = options;
  }

  /** @param given the control plane addresses to put in the token if the replicas advertise none */
  async createToken(
    params: TokenOptions,
    given: readonly string[],
    { name: createdBy, holder }: Principal,
  ): Promise<{ readonly text: string; readonly token: TokenRecord }> {
    if (given.length > 16 || !given.every((one) => parseHostPort(one)?.port))
      throw wrong("addresses", "must be at most 16 of HOST:PORT");
    const { authority } = this.#options.shared.current;
    const makers = holder === undefined ? [] : creatorChainFor(authority, holder);
    const { token, secret } = mintToken(
      params,
      { createdBy, makers },
      this.#options.clock.wallMs(),
    );
    const { id } = token;
    const { pin } = activeRoot(await this.#change((one, nowMs) => withToken(one, token, nowMs)));
    const advertised = this.#options.replicas().addresses;
    const parts = { id, secret, pin, addresses: advertised.length > 0 ? advertised : given };
    return { token, text: token.isBearer ? bearerTokenText(parts) : joinTokenText(parts) };
  }

  async deleteToken(id: string): Promise<void> {
    await this.#change((authority) => {
      const token = authority.tokens.find((one) => one.id === id);
      if (token) return withTokensDeleted(authority, [{ name: id, untilMs: token.expiresAtMs }]);
      throw new MeshError(
        "RESOURCE_NOT_FOUND",
        "no token has that id; `weir token list` shows them",
      );
    });
  }

  /** @returns the revocation, and the ids of the replicas that it removes */
  async revoke(
    { name, all, validateOnly }: RevocationRequest,
    { holder = "" }: Principal,
  ): Promise<RevocationPlan & { readonly replicaIds: string[] }> {
    const { shared, clock } = this.#options;
    const planned = (before: Authority, nowMs: number) => {
      const revocation = planRevocation(before, name, nowMs);
      const after = withRevocation(before, revocation, all, nowMs);
      if (isRevoked(trustOf(after), holder) && !isRevoked({ revoked: [name] }, holder))
        throw wrong("name", `that would revoke your own holder ${holder}; ${AS_ANOTHER}`);
      const own = before.replicas.find((one) => shared.isOwn(one))?.replicaId ?? "";
      checkNatsMembersLeft(before, after, [own, ...this.#options.replicas().ids]);
      const gone = before.replicas.filter((one) => !after.replicas.includes(one));
      return { after, ...revocation, replicaIds: gone.map(({ replicaId }) => replicaId) };
    };
    let plan: ReturnType<typeof planned> | undefined;
    if (!validateOnly)
      await this.#change((one, nowMs) => {
        plan = planned(one, nowMs);
        return plan.after;
      });
    return plan ?? planned(shared.current.authority, clock.wallMs());
  }

  /** @returns notes about the rotation for the operator */
  async rotate(rotation: RotationRequest): Promise<string[]> {
    const { shared, sign, clock } = this.#options;
    const nextKey = () => shared.nextKey();
    const { authority } = await shared.update((open) =>
      applyRotationStep(open, rotation, { sign, nowMs: clock.wallMs(), nextKey }),
    );
    return rotationNotes(rotation.step, authority, clock.wallMs());
  }

  async setMode(text: string): Promise<void> {
    const mode = SECURITY_MODES.find((one) => one === text);
    if (mode === undefined)
      throw wrong("mode", `${quoteUntrusted(text)} is neither permissive nor strict`);
    const { shared, replicas } = this.#options;
    const { authority } = shared.current;
    if (mode === "strict" && authority.mode !== mode) {
      const joined = new Set(authority.replicas.map(({ replicaId }) => replicaId));
      const others = replicas().ids.filter((id) => !joined.has(id));
      const remedy =
        "restart each with WEIR_JOIN set to a token of `weir token create --role replica`";
      if (others.length > 0)
        throw wrong("mode", `strict would cut off the replicas ${others.join(", ")}; ${remedy}`);
      await shared.signResources();
    }
    await this.#change((one, nowMs) => {
      if (one.mode === mode) return one;
      const strictSinceMs = Math.max(nowMs, (one.strictSinceMs ?? 0) + 1);
      return { ...one, mode, ...(mode === "strict" && { strictSinceMs }) };
    });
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

const AS_ANOTHER =
  "use another identity, such as one of `weir init --name NAME` on a replica's machine";

function wrong(field: string, description: string): MeshError {
  return invalidArgument([{ field, description }]);
}
