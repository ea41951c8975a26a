import { mkdirSync, readdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../../../../../test/support/harness/free-port.ts";
import { scratchFolder } from "../../../../../../test/support/harness/scratch-folder.ts";
import { TestCa } from "../../../../../../test/support/identity/certificates.ts";
import { aServer } from "../../../../../../test/support/mesh/mesh.ts";
import { createAcmeAuthority } from "./acme-authority.ts";
import { AcmeFolder } from "./acme-folder.ts";
import { createKeyOperations } from "./site-keys.ts";

const HOST = "shop.example.com";
const SAVED = { host: HOST, certificate: { directory: "d", cert: "c", key: "k" } };

function aFolder(stateDir = scratchFolder()) {
  const problems: unknown[] = [];
  const note = (fields: object) => void problems.push(Reflect.get(fields, "problem"));
  const store = new AcmeFolder(stateDir, { debug: note, info: note, warn: note, error: note });
  return { store, stateDir, problems, path: (name = "") => join(stateDir, "acme", name) };
}

test("the ACME store writes owner-only files that can be read after a restart, even with two writers", async () => {
  const { store, stateDir, path } = aFolder();
  await Promise.all([store.write(SAVED), aFolder(stateDir).store.write(SAVED)]);
  await store.writeAccount({ key: "first" });
  const again = aFolder(stateDir).store;
  expect([again.hosts(), again.read(HOST)]).toEqual([[HOST], SAVED]);
  expect(again.readAccount()).toEqual({ key: "first" });
  const modes = ["", ...readdirSync(path())].map((name) => statSync(path(name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o600, 0o600]);
});

test("the ACME store renames a corrupt file, but does not touch a file from a newer release", async () => {
  const { store, path, problems } = aFolder();
  await store.write(SAVED);
  writeFileSync(path(HOST), readFileSync(path(HOST)).subarray(0, -1));
  expect([store.read(HOST), store.hosts()]).toEqual([undefined, []]);
  writeFileSync(path(HOST), "weir-acme-host 2 later\n");
  expect(store.read(HOST)).toBeUndefined();
  await expect(store.write(SAVED)).rejects.toThrow(HOST);
  await store.remove(HOST);
  expect(readFileSync(path(HOST), "utf8")).toContain("later");
  expect(problems[0]).toContain(`${HOST}.corrupt-1`);
});

test("a certificate that is encrypted for one gateway cannot be decrypted by another", () => {
  const files = new TestCa(scratchFolder()).issue({ names: `DNS:${HOST}` });
  const pair = { cert: readFileSync(files.cert, "utf8"), key: readFileSync(files.key, "utf8") };
  const [a, b] = [createKeyOperations(), createKeyOperations()];
  const sealed = a.seal(pair, b.publicKey) ?? "";
  expect([b.open(sealed), a.open(sealed), a.seal(pair, "x")]).toEqual([pair, undefined, undefined]);
  expect(a.lifeOf(pair, HOST)).toHaveProperty("expiresAtMs");
  expect(a.lifeOf(pair, "example.org")).toBe("it is not for example.org");
  expect(a.lifeOf({ ...pair, key: a.newKey() }, HOST)).toContain("does not belong");
});

const DATE = "Tue, 01 Jan 2030 00:00:00 GMT";

function authorityAt(port: number, path = "/directory") {
  const directory = `http://127.0.0.1:${port}${path}`;
  const { store } = aFolder();
  return createAcmeAuthority({
    directory,
    email: undefined,
    ca: undefined,
    softwareVersion: "1",
    store,
    log: console,
  });
}

/** Starts an ACME server that accepts any account and rejects every order. */
async function aRefusingServer(status: number, retryAfter = ""): Promise<number> {
  const { port } = await aServer(({ url, headers }, response) => {
    const base = `http://${headers.host}`;
    const links = { newNonce: `${base}/n`, newAccount: `${base}/a`, newOrder: `${base}/o` };
    const head = { date: DATE, "replay-nonce": "n", location: base, "retry-after": retryAfter };
    response.writeHead({ "/o": status, "/a": 201 }[url ?? ""] ?? 200, head);
    response.end(JSON.stringify(url === "/directory" ? links : { detail: "not now" }));
  });
  return port;
}

test.each([
  [429, "7200", "limited", 7_200_000],
  [429, "Tue, 01 Jan 2030 00:01:00 GMT", "limited", 60_000],
  [503, "", "away", undefined],
  [400, "", "refused", undefined],
])(
  "an ACME response with status %d and Retry-After %j is classified as %s",
  async (status, after, kind, retryAfterMs) => {
    const answer = await authorityAt(await aRefusingServer(status, after)).open(HOST);
    const problem = `the authority answered ${status}: not now`;
    expect(answer).toEqual({ kind, retryAfterMs, problem });
  },
);

test("the ACME client reads the CA's time from the directory response, or reports why it cannot", async () => {
  const port = await aRefusingServer(400);
  expect(await authorityAt(port).wallMs()).toEqual({ value: Date.parse(DATE) });
  expect(await authorityAt(port, "/").wallMs()).toMatchObject({
    problem: expect.stringContaining("no ACME directory"),
  });
  expect(await authorityAt(await freePort()).wallMs()).toMatchObject({
    kind: "away",
    problem: expect.stringContaining("ECONNREFUSED"),
  });
});

test("a failed write of the ACME account file is retried when a host's file is next written", async () => {
  const { store, path, problems } = aFolder();
  mkdirSync(path("account"));
  await store.writeAccount({ key: "first" });
  expect(problems).toHaveLength(1);
  rmdirSync(path("account"));
  await store.write(SAVED);
  expect(store.readAccount()).toEqual({ key: "first" });
});
