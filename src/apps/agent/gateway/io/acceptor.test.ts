import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect as connectTcp, type Socket } from "node:net";
import { connect } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { TestCa } from "../../../../../test/support/identity/certificates.ts";
import { AdmissionQueue } from "../../../../shared/core/admission-queue.ts";
import { splitHostPort } from "../../../../shared/core/host-port.ts";
import { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import { listen } from "../../../../shared/listener/listen.ts";
import type { ParsedCertificate } from "../tls/named-certificates.ts";
import { publicAcceptor } from "./acceptor.ts";

async function listenPublicly(accept: (socket: Socket) => void) {
  const files = new TestCa(scratchFolder()).issue({});
  const pair = {
    cert: readFileSync(files.cert, "utf8"),
    key: readFileSync(files.key, "utf8"),
  } as ParsedCertificate;
  const acceptor = publicAcceptor({
    admission: new AdmissionQueues(),
    isBalancer: () => false,
    refused: vi.fn(),
    certificatesFor: () => [pair],
  });
  const listener = await listen("127.0.0.1:0", { name: "", flag: "", acceptor }, accept);
  onTestFinished(() => listener.stop());
  return listener;
}

async function aPublicPort() {
  const listener = await listenPublicly((socket) => socket.write("hello"));
  return async (ecdhCurve: string) => {
    const socket = connect({
      ...splitHostPort(listener.bound),
      ecdhCurve,
      rejectUnauthorized: false,
    });
    await once(socket, "data");
    const keyInfo = socket.getEphemeralKeyInfo();
    socket.destroy();
    return keyInfo;
  };
}

test.each([
  ["X25519:P-256:P-384", "X25519"],
  ["P-256:X25519:P-384", "prime256v1"],
  ["P-384:X25519", "X25519"],
  ["P-384:P-256", "prime256v1"],
  ["P-384", "secp384r1"],
  ["P-521", "secp521r1"],
])("a TLS client that offers the groups %s negotiates %s", async (offered, name) => {
  const visit = await aPublicPort();
  expect(await visit(offered)).toMatchObject({ name });
});

test("TLS handshakes complete after waiting in the admission queue", async () => {
  const visit = await aPublicPort();
  const tryStart = vi.spyOn(AdmissionQueue.prototype, "tryStart").mockReturnValue(false);
  onTestFinished(() => tryStart.mockRestore());
  await Promise.all(Array.from({ length: 20 }, () => visit("X25519")));
  expect(tryStart).toHaveBeenCalledTimes(20);
});

test("a connection closes if its client resets it before the session tickets are sent", async () => {
  const closed = Promise.withResolvers<boolean>();
  const listener = await listenPublicly((socket) => {
    tcp.resetAndDestroy();
    socket.on("close", closed.resolve);
    socket.resume().on("end", () => socket.end("response"));
  });
  const tcp: Socket = connectTcp(splitHostPort(listener.bound));
  connect({ socket: tcp, rejectUnauthorized: false }).on("error", () => undefined);
  expect(await closed.promise).toBe(true);
});
