import type { CaAdministration } from "../../../../src/apps/control-plane/identity/io/api/administration.ts";
import { MeshError } from "../../../../src/shared/core/mesh-error.ts";
import { jetStreamOf } from "../../jetstream/sim-jetstream.ts";
import { storeInvariantsOf } from "../../jetstream/store-laws.ts";
import type { PlanStep } from "../../plan.ts";
import { WALL_START_MS } from "../../sim-process.ts";
import type { SimCaProcess } from "./ca-process.ts";
import {
  ANONYMOUS_CREDENTIAL,
  aSimToken,
  coversHolder,
  type SimCredential,
  type SimToken,
} from "./credentials.ts";
import type { SecureMesh } from "./secure-mesh.ts";
import type { SimMember } from "./sim-member.ts";

/** The member limit is low, because each member slows the run. */
const MAX_MEMBERS = 7;

/** The limit on root rotations. A restored backup cannot catch up with more rotations than the CA state retains. */
const MAX_ROTATIONS = 4;

/** Steps choose among this many recent tokens, because older tokens are mostly used up or lost. */
const RECENT = 3;

const DAY_MS = 86_400_000;

const SHORT_TTL_MS = 5_000;

export const ADMIN_PRINCIPAL = { name: "spiffe://weir/operator/admin", peer: "" };

/** A token whose creation was confirmed, and that does not expire during the run. */
interface CreatedToken {
  readonly token: SimToken;
  /** JetStream's `replacedCount` when the token was created. */
  readonly replacedCount: number;
  /** The newest root of the replica that created the token. */
  readonly rootPin: string | undefined;
  joinCount: number;
}

/** Performs operator actions on tokens, members, the security mode and the root certificate. Clocks may be wrong. */
export class TrustOperatorActions {
  readonly #mesh: SecureMesh;
  readonly #made: CreatedToken[] = [];
  readonly #revoked: string[] = [];
  #rotationCount = 0;
  /** JetStream's `replacedCount` at the first root rotation. */
  #rotatedAtCount: number | undefined;

  constructor(mesh: SecureMesh) {
    this.#mesh = mesh;
  }

  /** Whether a restore may have brought back an earlier root. */
  get mayHaveLostRoot(): boolean {
    return this.#rotatedAtCount !== undefined && !this.#isKept(this.#rotatedAtCount);
  }

  /**
   * The tokens that must still be valid: no step invalidated them, and no JetStream restore can have lost them. After a restore
   * has undone a rotation, whatever the replaced root signs must not count, because that root may have been stolen.
   */
  validTokens(newestRootPin: string | undefined): SimToken[] {
    return this.#made
      .filter(({ replacedCount }) => this.#isKept(replacedCount))
      .filter(({ rootPin }) => !this.mayHaveLostRoot || rootPin === newestRootPin)
      .flatMap(({ token }) => (this.#mesh.laws.isAsked(token) ? [] : token));
  }

  mayBeRevoked(holder: string): boolean {
    return this.#revoked.some((name) => coversHolder(name, holder));
  }

  createToken({ who, what }: PlanStep): void {
    const { world } = this.#mesh;
    const { replacedCount } = jetStreamOf(world);
    const [name, isBearer] = [world.newId("t"), what % 2 === 0];
    const ttlMs = what % 6 === 0 ? SHORT_TTL_MS : 30 * DAY_MS;
    const params = { role: "service", names: ["default/web"], isBearer, uses: 0, ttlMs };
    this.#at(who, `makes token ${name}`, async (administration, replica) => {
      const { text, token } = await administration.createToken(
        params,
        world.addresses,
        ADMIN_PRINCIPAL,
      );
      const made = aSimToken(name, token.id, text, isBearer);
      const isLasting = ttlMs > SHORT_TTL_MS && token.expiresAtMs > WALL_START_MS + DAY_MS;
      const rootPin = replica.ca?.shared.current.authority.roots.at(-1)?.pin;
      if (isLasting) this.#made.push({ token: made, replacedCount, rootPin, joinCount: 0 });
      // The token expires during the run: it is short-lived, or a replica whose clock is behind created it.
      else this.#mesh.laws.expires(made, token.expiresAtMs);
    });
  }

  useToken({ what }: PlanStep): void {
    const mesh = this.#mesh;
    const made = pickByIndex(
      this.#made.filter(({ token }) => !token.isBearer).slice(-RECENT),
      what,
    );
    if (made === undefined || mesh.members.size >= MAX_MEMBERS) return;
    const { token, replacedCount } = made;
    const member = mesh.newMember();
    this.#report(`${member.name} joins with ${token.name}`, async () => {
      await member.join(token.text);
      mesh.admit(member);
      if (++made.joinCount > 1 && this.#isKept(replacedCount))
        mesh.world.reportWronglyAllowed(`${token.name} is used twice`);
    });
  }

  deleteToken({ who, what }: PlanStep): void {
    const token = pickByIndex(this.#made.slice(-RECENT), what)?.token;
    if (token) this.#end(who, `deletes ${token.name}`, [token], (one) => one.deleteToken(token.id));
  }

  /** Revokes one member's certificate holder, or a token and all members that joined with it. */
  revoke({ who, what }: PlanStep): void {
    const { members, operator } = this.#mesh;
    const token =
      what % 3 === 0 ? pickByIndex(this.#made.slice(-RECENT), what >> 2)?.token : undefined;
    const services = [...members.keys()].filter((one) => one !== operator);
    const name = token?.id ?? pickByIndex(services, what >> 2)?.holder ?? "";
    this.#revoked.push(name);
    const isMeant = ({ holder }: SimMember): boolean => holder.startsWith(name);
    const ended = [
      token ?? [],
      services.filter(isMeant).flatMap((one) => members.get(one) ?? []),
    ].flat();
    this.#end(who, `revokes ${ended.map((one) => one.name).join(" and ")}`, ended, (one) =>
      one.revoke({ name, all: false, validateOnly: false }, ADMIN_PRINCIPAL),
    );
  }

  turnStrict({ who }: PlanStep): void {
    this.#end(who, "turns strict", [ANONYMOUS_CREDENTIAL], (one) => one.setMode("strict"));
  }

  rotate({ who, what }: PlanStep): void {
    const { world, operator } = this.#mesh;
    const step = pickByIndex(["root", "root", "finish", "issuers"], what) ?? "";
    if (step === "root") {
      if (this.mayHaveLostRoot || ++this.#rotationCount > MAX_ROTATIONS) return;
      this.#rotatedAtCount ??= jetStreamOf(world).replacedCount;
    }
    this.#at(who, `rotates: ${step}`, async (administration, replica) => {
      const [{ cert }, roots] = [operator, operator.identity?.trust().roots ?? ""];
      const whyOut = (): unknown =>
        replica.whyUntrusted(roots, operator.process.clock.wallMs()) ?? replica.identify(cert);
      const before = whyOut();
      await administration.rotate({ step, own: undefined, leafLifeMs: undefined });
      await replica.ca?.prepare();
      const after = whyOut();
      // An expired certificate is not a lockout. After `finish`, the operator may have to renew its certificate too.
      const isLockedOut = typeof before === "object" && /not signed|replaced/.test(String(after));
      if (isLockedOut && step !== "finish")
        world.violate(`a rotation locks out its operator: ${after}`);
    });
  }

  #isKept(replacedCount: number): boolean {
    const { world } = this.#mesh;
    return (
      jetStreamOf(world).replacedCount === replacedCount && !storeInvariantsOf(world).hasRepair
    );
  }

  #end(
    who: number,
    what: string,
    ended: SimCredential[],
    change: (one: CaAdministration) => Promise<unknown>,
  ): void {
    this.#at(who, what, (one, replica) => this.#mesh.laws.end(ended, replica, () => change(one)));
  }

  #at(
    who: number,
    what: string,
    work: (one: CaAdministration, replica: SimCaProcess) => Promise<void>,
  ): void {
    const { running } = this.#mesh;
    const replica =
      pickByIndex(
        running.filter((one) => one.hasReadStore),
        who,
      ) ?? pickByIndex(running, who);
    const { administration } = replica?.ca ?? {};
    if (replica === undefined || administration === undefined) return;
    this.#report(`${replica.process.name} ${what}`, () => work(administration, replica));
  }

  #report(what: string, work: () => Promise<void>): void {
    const { world } = this.#mesh;
    work().then(
      () => world.say(what),
      (error: Error) => {
        if (error instanceof MeshError) world.say(`failed: ${what}: ${error.code}`);
        else world.violate(`${what}: ${error.stack}`);
      },
    );
  }
}

export function pickByIndex<T>(items: readonly T[], choice: number): T | undefined {
  return items[choice % items.length];
}
