import type { Random } from "../../../../src/shared/core/random.ts";
import type { TrustChangeRecord } from "../history.ts";
import type { NemesisMesh } from "../mesh.ts";
import { pick } from "../schedule.ts";
import type { ZoneReplica } from "../zones.ts";
import { Backups } from "./backups.ts";
import {
  ANONYMOUS_CREDENTIAL,
  CREDENTIAL_KINDS,
  type CredentialKind,
  issueGuestCredentials,
  type ProbeCredential,
} from "./credentials.ts";
import { generationOfOperator } from "./trust-readings.ts";

/** The lifetime of a token that expires before the first fault. */
const SHORT_LIFE_MS = 5_000;

type Outcome = Pick<TrustChangeRecord, "action" | "subjects" | "generation">;

/**
 * Issues and revokes credentials, and rotates the CA. Each command goes to one replica, so that the history records
 * which replica confirmed it.
 */
export class SecurityOperator {
  /**
   * The credentials to probe. A join token is added only after its deletion, because each use would create a new
   * certificate holder.
   */
  readonly tried: ProbeCredential[] = [ANONYMOUS_CREDENTIAL];
  readonly backups: Backups;
  readonly #mesh: NemesisMesh;
  readonly #random: Random;
  readonly #valid: ProbeCredential[] = [];
  #generation: number;

  constructor(mesh: NemesisMesh, random: Random) {
    this.backups = new Backups(mesh);
    this.#mesh = mesh;
    this.#random = random;
    this.#generation = generationOfOperator(mesh);
  }

  /** Issues two credentials of each kind, takes a backup, and then revokes one of each kind. */
  async prepare(): Promise<void> {
    const { recorder } = this.#mesh;
    const replica = this.#mesh.replica(0);
    for (const grant of CREDENTIAL_KINDS) await this.#issue(replica, grant);
    const doomed = this.#valid.splice(0);
    for (const grant of CREDENTIAL_KINDS) await this.#issue(replica, grant);
    const brief = await issueGuestCredentials(this.#mesh, "bearer", replica.address("grpc"), [
      `--ttl=${SHORT_LIFE_MS}ms`,
    ]);
    const startMs = recorder.nowMs();
    recorder.history.trustChanges.push({
      action: "expire",
      subjects: brief.map(({ name }) => name),
      replica: replica.name,
      startMs,
      endMs: startMs + SHORT_LIFE_MS,
    });
    this.tried.push(...brief);
    await this.backups.make();
    for (const credential of doomed) await this.#withdraw(replica, credential);
  }

  /** Issues or revokes one random credential. */
  async changeCredentials(): Promise<void> {
    const replica = pick(this.#random, this.#mesh.replicas);
    const [grant, isIssue] = [pick(this.#random, CREDENTIAL_KINDS), this.#random() < 0.35];
    const at = Math.floor(this.#random() * this.#valid.length);
    const [credential] = isIssue ? [] : this.#valid.splice(at, 1);
    await (credential ? this.#withdraw(replica, credential) : this.#issue(replica, grant));
  }

  /**
   * Rotates the root the first time. Later calls rotate only the intermediate CAs, because the old root stays trusted
   * for a day.
   */
  async rotate(): Promise<void> {
    const replica = pick(this.#random, this.#mesh.replicas);
    await this.#record(replica, { action: "rotate", subjects: [] }, async (server) => {
      await this.#mesh.runCommandOrThrow(["ca", "rotate"], [server]).catch((error: Error) => {
        if (!error.message.includes("the last rotation has not ended")) throw error;
        return this.#mesh.runCommandOrThrow(["ca", "rotate", "--issuers"], [server]);
      });
      return { generation: ++this.#generation };
    });
  }

  /** Tries to create a token at each replica. The attempts are returned, and not recorded in `trustChanges`. */
  tryEverywhere(): Promise<TrustChangeRecord[]> {
    const attempts = this.#mesh.replicas.map((replica) =>
      this.#attempt(replica, { action: "issue", subjects: [] }, async (server) => {
        await issueGuestCredentials(this.#mesh, "bearer", server);
        return {};
      }),
    );
    return Promise.all(attempts);
  }

  async #issue(replica: ZoneReplica, grant: CredentialKind): Promise<void> {
    await this.#record(replica, { action: "issue", subjects: [] }, async (server) => {
      const credentials = await issueGuestCredentials(this.#mesh, grant, server);
      this.#valid.push(...credentials);
      this.tried.push(...credentials.filter(({ kind }) => kind !== "join-token"));
      return { subjects: credentials.map(({ name }) => name) };
    });
  }

  async #withdraw(replica: ZoneReplica, credential: ProbeCredential): Promise<void> {
    const action = "token" in credential ? "delete" : "revoke";
    await this.#record(replica, { action, subjects: [credential.name] }, async (server) => {
      await this.#mesh.runCommandOrThrow(["token", action, credential.name], [server]);
      if (credential.kind === "join-token") this.tried.push(credential);
      return {};
    });
  }

  async #record(
    replica: ZoneReplica,
    intent: Outcome,
    change: (server: string) => Promise<Partial<Outcome>>,
  ): Promise<void> {
    const { recorder } = this.#mesh;
    // Records the change in advance, because the run may end during a command that still takes effect.
    const now = { startMs: recorder.nowMs(), endMs: recorder.nowMs() };
    const running = { ...intent, ...now, replica: replica.name, failure: "it has not ended" };
    const at = recorder.history.trustChanges.push(running) - 1;
    recorder.history.trustChanges[at] = await this.#attempt(replica, intent, change);
  }

  #attempt(
    replica: ZoneReplica,
    intent: Outcome,
    change: (server: string) => Promise<Partial<Outcome>>,
  ): Promise<TrustChangeRecord> {
    return this.#mesh.recorder.timed(async () => ({
      ...intent,
      replica: replica.name,
      ...(await change(replica.address("grpc")).catch(({ message }: Error) => ({
        failure: message,
      }))),
    }));
  }
}
