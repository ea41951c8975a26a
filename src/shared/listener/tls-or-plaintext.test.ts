import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { testAuthority } from "../../../test/support/identity/test-identity.ts";
import { portOf } from "../core/host-port.ts";
import { listen } from "./listen.ts";
import { MESH_SERVER_TLS } from "./tls-options.ts";
import type { TlsDetectionOptions } from "./tls-or-plaintext.ts";

const authority = await testAuthority();
const [svid] = await authority.svids("orders");
const certificates = {
  current: () => ({ ...svid, clientCa: authority.trust.roots }),
  onChange: () => () => {},
};
const UNCHECKED = { rejectUnauthorized: false };

const echo = (socket: Socket) => {
  socket.write("encrypted" in socket ? "tls:" : "plain:");
  socket.pipe(socket);
};

async function open(alsoPlaintext: TlsDetectionOptions, accept = echo) {
  const options = { name: "a test", flag: "--x", certificates, tls: MESH_SERVER_TLS };
  const listener = await listen("127.0.0.1:0", { ...options, alsoPlaintext }, accept);
  onTestFinished(() => listener.stop());
  return { host: "127.0.0.1", port: Number(portOf(listener.bound)) };
}

test("one port accepts both TLS and plaintext without losing bytes", async () => {
  const at = await open({});
  expect(await text(connect(at).end("hello"))).toBe("plain:hello");
  expect(await text(connectTls({ ...at, ...UNCHECKED }).end("hello"))).toBe("tls:hello");
});

test("a client that waits for the server's greeting gets it in plaintext", async () => {
  const socket = connect(await open({ silenceMs: () => 10 }));
  expect(String((await once(socket, "data"))[0])).toBe("plain:");
  expect(await text(socket.end("hello"))).toBe("hello");
});

test("a connection that closes without data, such as a probe, is not passed to the handler", async () => {
  expect(await text(connect(await open({ silenceMs: () => 60_000 })).end())).toBe("");
});

test("a TLS connection that lacks the required ALPN protocol is passed on without being decrypted", async () => {
  const seen: boolean[] = [];
  const at = await open({ requiredProtocol: "weir-tcp" }, (socket) => {
    seen.push("encrypted" in socket);
    socket.destroy();
  });
  for (const ALPNProtocols of [["h2"], ["weir-tcp"]]) {
    const socket = connectTls({ ...at, ...UNCHECKED, ALPNProtocols }).on("error", () => {});
    await new Promise((resolve) => socket.resume().on("close", resolve));
  }
  expect(seen).toEqual([false, true]);
});

test("a mesh port does not resume TLS sessions", async () => {
  const at = await open({});
  for (const maxVersion of ["TLSv1.3", "TLSv1.2"] as const) {
    const first = connectTls({ ...at, ...UNCHECKED, maxVersion });
    let session: Buffer | undefined;
    first.on("session", (ticket) => (session = ticket));
    await text(first.end("x"));
    const second = connectTls({ ...at, ...UNCHECKED, maxVersion, session });
    await once(second, "secureConnect");
    expect(second.isSessionReused()).toBe(false);
    second.destroy();
  }
});
