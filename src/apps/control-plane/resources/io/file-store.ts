import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { ServicePolicy } from "../../../../core/policies/service-policy.ts";
import { readChecksummed, setAside, writeChecksummed } from "../../../../io/file/checksummed.ts";
import { POLICY_FILE } from "../../../../io/file/formats.ts";
import { storageFailed } from "../../../../io/file/storage-error.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { PolicyStore } from "../../../../ports/policy-store.ts";
import { PolicyBook } from "../core/resource-history.ts";
import { LocalPolicyStore } from "./local-store.ts";
import { bookFromJson, bookToJson } from "./stored-json.ts";

/**
 * Policies of a single server in one file, which each change replaces. Only the process that holds the
 * folder's lock may write it. An unusable file is set aside and named in the store's `problem`.
 *
 * @throws MeshError STORAGE_FAILED when the file exists but cannot be read.
 */
export function openPolicyFile(path: string, clock: Clock): PolicyStore {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  } catch (error) {
    throw storageFailed("create", dirname(path), error);
  }
  const { createdMs, book, problem } = load(path, clock.wallMs());
  return new LocalPolicyStore({
    clock,
    createdMs,
    book,
    state: { kind: "file", where: path, isWritable: true, problem, note: "" },
    persist: (revisions) =>
      writeChecksummed(path, POLICY_FILE, [Buffer.from(bookToJson(createdMs, revisions))]),
  });
}

/**
 * Reads the policies in a file of `openPolicyFile` without changing it.
 *
 * @throws MeshError INVALID_ARGUMENT for another kind of file, STORAGE_FAILED when it cannot be read.
 */
export function readPolicyFile(path: string): readonly ServicePolicy[] {
  const file = readChecksummed(path, POLICY_FILE);
  if (file.kind === "missing") {
    throw new MeshError("INVALID_ARGUMENT", `${path} does not exist; name a server's policy file`);
  }
  const content = file.kind === "ok" ? decode(file.body) : file.reason;
  if (typeof content === "string") {
    throw new MeshError("INVALID_ARGUMENT", `${path} is not a policy file: ${content}`);
  }
  return content.book.list().flatMap(({ policy }) => (policy === undefined ? [] : [policy]));
}

function load(
  path: string,
  wallMs: number,
): { createdMs: number; book: PolicyBook; problem: string } {
  const file = readChecksummed(path, POLICY_FILE);
  const fresh = { createdMs: wallMs, book: new PolicyBook() };
  if (file.kind === "missing") return { ...fresh, problem: "" };
  const content = file.kind === "ok" ? decode(file.body) : file.reason;
  if (typeof content !== "string") return { ...content, problem: "" };
  const aside = setAside(path);
  const problem = `${path} cannot be used: ${content}; it was set aside as ${aside}, and there are no policies until they are applied again`;
  return { ...fresh, problem };
}

/** @returns the problem as text when the body cannot be read. */
function decode(body: Buffer): { createdMs: number; book: PolicyBook } | string {
  try {
    const { createdMs, revisions } = bookFromJson(body.toString("utf8"));
    const book = new PolicyBook();
    for (const revision of revisions) book.record(revision);
    return { createdMs, book };
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
