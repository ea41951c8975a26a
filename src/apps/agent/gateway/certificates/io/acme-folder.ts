import { randomUUID } from "node:crypto";
import { readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { errorMessage } from "../../../../../shared/core/mesh-error.ts";
import {
  readChecksummed,
  setAsideCorruptFile,
  writeChecksummed,
} from "../../../../../shared/files/checksummed.ts";
import {
  ACME_ACCOUNT_FILE,
  ACME_HOST_FILE,
  assertSupportedFileVersion,
  type FileFormat,
} from "../../../../../shared/files/formats.ts";
import { makeFolder } from "../../../../../shared/files/make-folder.ts";
import { storageFailedError } from "../../../../../shared/files/storage-error.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { AccountStore, HostStore, SavedAccount, SavedHost } from "../acme.ts";
import { isDnsName } from "../core/hosts.ts";
import { ORDER_FAILURE_KINDS } from "../core/turns.ts";

const [directory, key] = [z.string(), z.string()];

const accountSchema = z.object({
  key,
  registration: z.object({ directory, url: z.string(), email: z.string().optional() }).optional(),
});

const hostSchema = z.object({
  host: z.string(),
  certificate: z.object({ directory, cert: z.string(), key }).optional(),
  order: z
    .object({
      directory,
      url: z.string(),
      key,
      expiresAtMs: z.number().optional(),
      challenge: z.object({ token: z.string(), answer: z.string() }).optional(),
      requested: z.enum(["validation", "finalization"]).optional(),
      isRejected: z.boolean().optional(),
    })
    .optional(),
  failure: z
    .object({
      directory,
      kind: z.enum(ORDER_FAILURE_KINDS),
      problem: z.string(),
      count: z.number(),
      atWallMs: z.number(),
      waitMs: z.number(),
    })
    .optional(),
});

/**
 * The `acme` folder of a state directory, with an `account` file and one file per host. Each file is JSON after the
 * standard state file header. There is no lock, because a gateway shares the folder with its successor.
 */
export class AcmeFolder implements HostStore, AccountStore {
  readonly #folder: string;
  readonly #log: Log;
  #unsavedAccount: SavedAccount | undefined;

  /** @throws MeshError STORAGE_FAILED */
  constructor(stateDir: string, log: Log) {
    [this.#folder, this.#log] = [join(stateDir, "acme"), log];
    try {
      makeFolder(this.#folder);
      readdirSync(this.#folder);
    } catch (error) {
      throw storageFailedError("create", this.#folder, error);
    }
  }

  hosts(): string[] {
    return readdirSync(this.#folder)
      .filter((name) => isDnsName(name) && !/\.corrupt-\d$/.test(name))
      .sort();
  }

  read(host: string): SavedHost | undefined {
    return this.#read(host, ACME_HOST_FILE, hostSchema.extend({ host: z.literal(host) }));
  }

  async write(saved: SavedHost): Promise<void> {
    // Retries a failed write of the account file here, because orders need the account and no other retry is certain.
    if (this.#unsavedAccount !== undefined) await this.writeAccount(this.#unsavedAccount);
    return this.#write(saved.host, ACME_HOST_FILE, saved);
  }

  remove(host: string): Promise<void> {
    return this.#logged(async () => {
      assertSupportedFileVersion(join(this.#folder, host), ACME_HOST_FILE);
      await rm(join(this.#folder, host), { force: true });
    });
  }

  readAccount(): SavedAccount | undefined {
    return this.#read("account", ACME_ACCOUNT_FILE, accountSchema);
  }

  writeAccount(account: SavedAccount): Promise<void> {
    this.#unsavedAccount = account;
    return this.#logged(async () => {
      await this.#write("account", ACME_ACCOUNT_FILE, account);
      if (this.#unsavedAccount === account) this.#unsavedAccount = undefined;
    });
  }

  #logged(work: () => Promise<void>): Promise<void> {
    return work().catch((error: unknown) =>
      this.#log.error({ problem: errorMessage(error) }, "a file of ACME cannot be changed"),
    );
  }

  /** Logs an unusable file and returns `undefined`, so that one bad file does not block the other hosts. */
  #read<Content>(
    name: string,
    format: FileFormat,
    schema: z.ZodType<Content>,
  ): Content | undefined {
    const path = join(this.#folder, name);
    try {
      const file = readChecksummed(path, format);
      if (file.kind === "missing") return undefined;
      const content =
        file.kind === "ok" ? schema.safeParse(JSON.parse(String(file.body))).data : undefined;
      if (content !== undefined) return content;
      const why = file.kind === "ok" ? "its content is not what its name says" : file.reason;
      throw new Error(`${why}; it was set aside as ${setAsideCorruptFile(path)}`);
    } catch (error) {
      this.#log.error(
        { file: path, problem: errorMessage(error) },
        "a file of ACME cannot be used",
      );
      return undefined;
    }
  }

  async #write(name: string, format: FileFormat, content: object): Promise<void> {
    const path = join(this.#folder, name);
    makeFolder(this.#folder);
    assertSupportedFileVersion(path, format);
    const temporary = join(this.#folder, `.${randomUUID()}.tmp`);
    await writeChecksummed(path, format, [Buffer.from(JSON.stringify(content))], temporary);
  }
}
