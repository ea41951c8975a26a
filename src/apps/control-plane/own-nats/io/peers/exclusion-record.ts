import { existsSync } from "node:fs";
import { join } from "node:path";
import { publicKeyOf, sha256Base64Url } from "../../../../../identity/tls/keys.ts";
import { replaceFile } from "../../../../../shared/files/atomic-file.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { SharedAuthority } from "../../../identity/io/state/shared-authority.ts";

/**
 * Records on disk that this replica was revoked, when the news comes from a source other than JetStream. Without the
 * record, revoked replicas could form a quorum again whenever the real cluster is unreachable.
 */
export class ExclusionRecord {
  readonly #shared: SharedAuthority;
  readonly #stateDir: string;
  readonly #log: Log;
  #saved: Promise<void> | undefined;

  constructor(shared: SharedAuthority, stateDir: string, log: Log) {
    this.#shared = shared;
    this.#stateDir = stateDir;
    this.#log = log;
  }

  get isExcluded(): boolean {
    return this.#saved !== undefined;
  }

  /**
   * Excludes this replica if the marker file exists or the CA state no longer lists the replica. This includes a
   * revocation that an agent or a command reports.
   * @returns a function that stops watching
   */
  follow(): () => Promise<void> {
    const shared = this.#shared;
    const check = (): void => {
      const isListed = shared.current.authority.replicas.some((one) => shared.isOwn(one));
      if (!isListed || existsSync(this.#path)) this.exclude("this replica was revoked");
    };
    const stop = shared.onChange(check);
    check();
    return async () => {
      stop();
      await this.#saved;
    };
  }

  /** Makes the replica exit, and prevents later starts. */
  readonly exclude = (reason: string): void => {
    if (this.#shared.whyRevoked !== "") return;
    this.#saved = replaceFile(this.#path, async () => undefined).catch((error: Error) =>
      this.#log.warn({}, error.message),
    );
    this.#shared.markRevoked(
      `${reason}; to join again, empty ${this.#stateDir}, and start with WEIR_JOIN set to a token from \`weir token create --role replica\``,
    );
  };

  /** The marker's path. It depends on the replica key and the founder, so a rejoin or rebuild ignores old markers. */
  get #path(): string {
    const { key, current } = this.#shared;
    return join(
      this.#stateDir,
      `revoked-${sha256Base64Url(`${publicKeyOf(key)} ${current.authority.nats?.founder}`).slice(0, 12)}`,
    );
  }
}
