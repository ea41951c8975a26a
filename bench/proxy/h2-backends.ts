/** Plaintext HTTP/2 servers. nghttpd takes a third of nginx's processor time for an answer. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import { type Server, startProgram } from "../processes.ts";
import { BACKENDS, type Backends, BODY_BYTES } from "./backends.ts";

const BINARIES = ["/usr/sbin/nghttpd", "/usr/bin/nghttpd", "/opt/homebrew/bin/nghttpd"];

/** @throws Error that names the package to install. */
export async function startHttp2Backends(
  { count, bodyBytes } = { count: BACKENDS, bodyBytes: BODY_BYTES },
  flags: readonly string[] = [],
): Promise<Backends> {
  const binary = BINARIES.find((path) => existsSync(path));
  if (binary === undefined)
    throw new Error("nghttpd is not installed; try: apt-get install nghttp2-server");
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-nghttpd-"));
  const index = join(folder, "index.html");
  writeFileSync(index, ".".repeat(bodyBytes));
  const servers: Server[] = [];
  for (let i = 0; i < count; i++) {
    const port = await freePort();
    const command = [binary, "--no-tls", "-a", "127.0.0.1", "-d", folder, ...flags, String(port)];
    servers.push(await startProgram("nghttpd", command, `127.0.0.1:${port}`));
  }
  return {
    addresses: servers.map(({ address }) => address),
    async stop() {
      await Promise.all(servers.map((server) => server.stop()));
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
