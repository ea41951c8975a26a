import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { connect, createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { TestCa } from "../../../test/support/identity/certificates.ts";
import { SERVER_TLS_GROUPS } from "./tls-options.ts";

test("a server uses an expensive key exchange only if the client supports no cheap one", async () => {
  const files = new TestCa(scratchFolder()).issue({});
  const pair = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
  const server = createServer({ ...pair, ecdhCurve: SERVER_TLS_GROUPS }, (socket) => socket.end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  for (const [ecdhCurve, name] of [
    ["P-384:X25519", "X25519"],
    ["P-384:P-256", "prime256v1"],
    ["P-256:X25519", "prime256v1"],
    ["P-384", "secp384r1"],
    ["P-521", "secp521r1"],
  ]) {
    const client = connect({ port, host: "127.0.0.1", ecdhCurve, rejectUnauthorized: false });
    await once(client, "secureConnect");
    expect(client.getEphemeralKeyInfo(), ecdhCurve).toMatchObject({ name });
    await once(client.resume(), "close");
  }
});
