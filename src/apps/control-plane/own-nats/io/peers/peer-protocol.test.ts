import { expect, test } from "vitest";
import { quietLog as log } from "../../../../../../test/support/control-plane/control-plane.ts";
import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { systemClock as clock } from "../../../../../shared/timing/system-clock.ts";
import { type Authority, DAY_MS } from "../../../identity/core/authority.ts";
import { natsReplicas } from "../../../identity/core/nats-members.ts";
import { createAuthority } from "../../../identity/io/certificates/roots.ts";
import { signCertificate as sign } from "../../../identity/io/certificates/x509-signer.ts";
import { encryptSecrets } from "../../../identity/io/state/sealed-secrets.ts";
import { SharedAuthority } from "../../../identity/io/state/shared-authority.ts";
import { signAuthorityState } from "../../../identity/io/state/signed-authority.ts";
import { TcpConnectError } from "../../core/peer-report.ts";
import { PeerChecks } from "./peer-checks.ts";
import { PeerProtocol, type PeerTransport } from "./peer-protocol.ts";

const KEYS: Record<string, string> = {
  a: generatePrivateKey(),
  b: generatePrivateKey(),
  c: generatePrivateKey(),
};
const newCa = () =>
  createAuthority({
    trustDomain: "weir",
    mode: "strict",
    leafLifeMs: DAY_MS,
    replicaKey: generatePrivateKey(),
    sign,
    nowMs: Date.now(),
  });
const CA = await newCa();
const NATS = { cluster: "weir", founder: "a", hasMoved: true, names: [] };

function aNetwork() {
  const servers = new Map<string, PeerTransport>();
  const closed = new Set<string>();
  const send: PeerTransport = (address, ...rest) =>
    servers.get(address)?.(address, ...rest) ?? Promise.reject(new Error("refused"));
  /** Starts a replica at `ID:7400`, whose CA state lists one replica for each letter of `listed`. */
  const start = (id: string, listed: string, change: Partial<Authority> = {}, ca = CA) => {
    const replicas = [...listed].map((one) => {
      const publicKey = publicKeyOf(KEYS[one] as string);
      return {
        replicaId: one,
        holder: one,
        publicKey,
        sealed: encryptSecrets(ca.secrets, publicKey),
        nats: { name: one, pin: "", address: `${one}:7400` },
      };
    });
    const state = signAuthorityState(
      { ...ca.authority, nats: NATS, version: 10, replicas, ...change },
      ca.secrets,
    );
    const shared = new SharedAuthority({
      files: { key: KEYS[id] as string, state },
      clock,
      log,
      save: async () => undefined,
      newKey: async () => "",
    });
    const exclusions: string[] = [];
    const protocol = new PeerProtocol({
      replicaId: id,
      shared,
      send,
      onExcluded: (why) => exclusions.push(why),
    });
    const server: PeerTransport = (_, request) =>
      protocol.respond(request, () => ({
        openPorts: [`${id}:7403`],
        natsReason: "",
        unreachable: [],
      }));
    servers.set(`${id}:7400`, server);
    const peers = () => natsReplicas(shared.current.authority).filter((one) => !shared.isOwn(one));
    const probe = async (port: string) =>
      closed.has(port) ? Promise.reject(new TcpConnectError("timeout")) : undefined;
    return {
      shared,
      protocol,
      exclusions,
      server,
      checks: new PeerChecks({ peers, protocol, probe, clock, log }),
    };
  };
  return { start, servers, closed };
}

const REVOKED = { revoked: [{ name: "b", untilMs: Number.MAX_SAFE_INTEGER }] };

test.each<[string, Partial<Authority>, Partial<Authority>, number]>([
  ["revoked it", {}, REVOKED, 1],
  [
    "removed it so long ago that the revocation has expired",
    {},
    { nats: { ...NATS, names: ["b"] } },
    1,
  ],
  ["was rebuilt, even with a lower version", { version: 99 }, { recoveredAtMs: 1 }, 1],
  ["has missed its join, even with a higher version", {}, { version: 99 }, 0],
  ["revoked it in an abandoned history", { recoveredAtMs: 1 }, REVOKED, 0],
])(
  "a replica leaves the cluster only if a peer proves that it must; case: the peer %s",
  async (_, own, theirs, count) => {
    const { start } = aNetwork();
    start("c", "c", theirs);
    const b = start("b", "ab", own);
    const response = await b.protocol.check("c:7400");
    expect(b.exclusions).toHaveLength(count);
    expect([response?.report, response?.state]).toEqual([undefined, undefined]);
  },
);

test("a server of another CA cannot force a replica out of the cluster", async () => {
  const { start } = aNetwork();
  start("c", "c", { id: CA.authority.id, recoveredAtMs: 1 }, await newCa());
  const b = start("b", "bc");
  expect((await b.protocol.check("c:7400"))?.unlisted?.recoveredAtMs).toBe(1);
  expect(b.exclusions).toEqual([]);
});

test("a revoked replica cannot make its peers adopt its CA state, even with the root key", async () => {
  const { start } = aNetwork();
  const a = start("a", "ac", REVOKED);
  await start("b", "ab", { recoveredAtMs: 1 }).protocol.check("a:7400");
  await a.protocol.check("b:7400");
  expect(a.shared.current.authority.replicas.map(({ holder }) => holder)).toEqual(["a", "c"]);
});

test("altered requests and replayed responses are rejected", async () => {
  const { start, servers } = aNetwork();
  const [a, b] = [start("a", "ab"), start("b", "ab")];
  servers.set("altered:1", (to, request, ms) =>
    a.server(to, { ...request, body: `${request.body} ` }, ms),
  );
  await expect(b.protocol.check("altered:1")).rejects.toThrow("not replicas of the same cluster");
  let first: ReturnType<PeerTransport> | undefined;
  servers.set("replayed:1", (...call) => {
    first ??= a.server(...call);
    return first;
  });
  await b.protocol.check("replayed:1");
  await expect(b.protocol.check("replayed:1")).rejects.toThrow("not authentic");
});

test.each(["a", "b"] as const)(
  "a founder restored from an early backup gets the current CA state from a peer check started by replica %s",
  async (caller) => {
    const { start } = aNetwork();
    const replicas = {
      a: start("a", "ab", { version: 99, nats: { ...NATS, hasMoved: false } }),
      b: start("b", "abc"),
    };
    const response = await replicas[caller].protocol.check(caller === "a" ? "b:7400" : "a:7400");
    expect(response?.report).toBeDefined();
    expect(replicas.a.shared.signed.stored).toEqual(replicas.b.shared.signed.stored);
    expect([replicas.b.shared.current.authority.version, replicas.b.exclusions]).toEqual([10, []]);
  },
);

test("a replica's new address is verified only if a peer reaches that same replica process at the address", async () => {
  const { start, servers } = aNetwork();
  start("a", "ab");
  const [b, copy] = [start("b", "ab"), start("b", "ab")];
  await expect(b.checks.verifyAddress("new:7400")).rejects.toThrow(
    "a cannot reach new:7400: refused",
  );
  servers.set("new:7400", copy.server);
  await expect(b.checks.verifyAddress("new:7400")).rejects.toThrow("another server responds");
  servers.set("new:7400", b.server);
  await b.checks.verifyAddress("new:7400");
});

test("a peer's closed port is reported only after two failed checks", async () => {
  const { start, closed } = aNetwork();
  const { checks } = start("a", "abc");
  start("b", "abc");
  start("c", "abc");
  closed.add("b:7403");
  await checks.checkAll();
  expect([checks.unreachable, checks.areAllHealthy]).toEqual([[], false]);
  await checks.checkAll();
  expect(checks.unreachable).toEqual([
    { holder: "b", address: "b:7403", reason: "timeout", isPortOpen: false },
  ]);
  closed.clear();
  await checks.checkAll();
  expect([checks.unreachable, checks.areAllHealthy]).toEqual([[], true]);
});
