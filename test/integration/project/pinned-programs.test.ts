import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, installProgram, NATS_SERVER } from "../../../scripts/pinned-programs.ts";
import { sha256 } from "../../../scripts/release-archive.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";

const { archive, checksums, member } = NATS_SERVER.release;

/** Starts a fake release server. @returns its files, and install options that use it on a machine without Go */
async function aMirror() {
  const cwd = scratchFolder();
  mkdirSync(dirname(join(cwd, member)));
  writeFileSync(join(cwd, member), "#!/bin/sh\necho released\n", { mode: 0o755 });
  const bytes = execFileSync("tar", ["-czf", "-", member], { cwd });
  const files = new Map([
    [archive, bytes],
    [checksums, Buffer.from(`${sha256(bytes)}  ${archive}\n`)],
  ]);
  const prefix = `/nats-io/nats-server/releases/download/${NATS_SERVER.version}/`;
  const server = createServer(({ url = "" }, response) => {
    const file = files.get(url.replace(prefix, ""));
    response.writeHead(file ? 200 : 404, { connection: "close" }).end(file);
  });
  const url = `http://${(await serveLocally(server)).address}`;
  const env = { PATH: cwd, WEIR_TEST_RELEASE_MIRROR: url };
  return { files, options: { cache: scratchFolder(), env } };
}

test("without Go, the test program installer downloads the release archive only once", async () => {
  const { files, options } = await aMirror();
  const path = await installProgram(NATS_SERVER, options);
  expect(String(execFileSync(path))).toBe("released\n");
  files.clear();
  expect(await installProgram(NATS_SERVER, options)).toBe(path);
});

test("an archive with a wrong checksum is not installed", async () => {
  const { files, options } = await aMirror();
  files.set(checksums, Buffer.from(`${"0".repeat(64)}  ${archive}\n`));
  await expect(installProgram(NATS_SERVER, options)).rejects.toThrow("does not have the checksum");
  expect(findProgram(NATS_SERVER, options.cache)).toBeUndefined();
});

test("a failed program installation reports why each source failed", async () => {
  const { files, options } = await aMirror();
  files.delete(checksums);
  await expect(installProgram(NATS_SERVER, options)).rejects.toThrow(
    /Go is not on PATH; cannot get \S+SHA256SUMS: status 404/,
  );
});
