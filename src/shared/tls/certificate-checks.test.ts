import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { type KeyPairFiles, TestCa } from "../../../test/support/identity/certificates.ts";
import { readCaBundle, readCertificatePair } from "./certificate-checks.ts";

let folder: string;
let ca: TestCa;
let good: KeyPairFiles;

beforeEach(() => {
  folder = scratchFolder();
  ca = new TestCa(folder);
  good = ca.issue();
});

const read = ({ cert, key }: KeyPairFiles): unknown => readCertificatePair(cert, key, Date.now());

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

test("a matching certificate and key are accepted, with their chain", () => {
  const chain = file("chain.crt", readFileSync(good.cert, "utf8") + ca.pem);
  const pair = readCertificatePair(chain, good.key, Date.now());
  expect(pair.cert).toContain("BEGIN CERTIFICATE");
  expect(pair.expiresAtMs).toBeGreaterThan(Date.now());
});

test.each<[string, (leaf: string, issuer: string) => string]>([
  ["the issuer first", (leaf, issuer) => issuer + leaf],
  ["no line break between certificates", (leaf, issuer) => leaf.trim() + issuer.trim()],
  ["the leaf twice", (leaf, issuer) => leaf + leaf + issuer],
  [
    "a byte order mark and CRLF",
    (leaf, issuer) => `\ufeff${leaf}${issuer}`.replaceAll("\n", "\r\n"),
  ],
  ["comments", (leaf, issuer) => `subject=test\n${leaf}\n# issuer\n${issuer}`],
])("a certificate chain file with %s is read as a clean PEM chain", (_, bundle) => {
  const leaf = readFileSync(good.cert, "utf8");
  expect(read({ ...good, cert: file("chain.crt", bundle(leaf, ca.pem)) })).toMatchObject({
    cert: leaf + ca.pem,
  });
});

test("a chain is accepted despite an expired certificate that clients do not need", () => {
  const stale = readFileSync(ca.issue({ commonName: "old root", days: -1 }).cert, "utf8");
  const chain = readFileSync(good.cert, "utf8") + ca.pem + stale;
  expect(read({ ...good, cert: file("chain.crt", chain) })).toMatchObject({ cert: chain });
});

describe("errors for unusable certificate files name the file and the fix", () => {
  test("a missing certificate file is rejected", () => {
    const cert = join(folder, "missing.crt");
    expect(() => read({ ...good, cert })).toThrow(`cannot use ${cert}: there is no such file`);
  });

  test("a directory is rejected as a certificate file", () => {
    const cert = join(folder, "directory");
    mkdirSync(cert);
    expect(() => read({ ...good, cert })).toThrow(`cannot use ${cert}: it is a directory`);
  });

  test("an empty certificate file is rejected", () => {
    const cert = file("empty.crt", "");
    expect(() => read({ ...good, cert })).toThrow(`cannot use ${cert}: it is empty`);
  });

  test("a certificate or key file that is not PEM is rejected", () => {
    const cert = file("garbage.crt", "not a certificate");
    expect(() => read({ ...good, cert })).toThrow("it is not PEM");
    const key = file("garbage.key", "not a key");
    expect(() => read({ ...good, key })).toThrow(`cannot use ${key}: it contains no key`);
  });

  test("a PEM block with an invalid certificate is rejected", () => {
    const pem = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    expect(() => read({ ...good, cert: file("block.crt", pem) })).toThrow("cannot be read");
  });

  test("a truncated certificate file is rejected", () => {
    const half = readFileSync(good.cert, "utf8").slice(0, 300);
    expect(() => read({ ...good, cert: file("half.crt", half) })).toThrow(
      "it ends within a certificate",
    );
  });

  test("a private key given as the certificate is rejected", () => {
    expect(() => read({ ...good, cert: good.key })).toThrow("it contains a private key");
  });

  test("a key that belongs to another certificate is rejected", () => {
    const { key } = ca.issue();
    expect(() => read({ ...good, key })).toThrow(
      `cannot use ${key}: the key does not belong to the certificate in ${good.cert}`,
    );
  });

  test("an expired or not yet valid certificate is rejected", () => {
    expect(() => read(ca.issue({ days: -1 }))).toThrow(/CN=test\) expired on \d{4}-.*; renew it/);
    const yesterday = Date.now() - 86_400_000;
    expect(() => readCertificatePair(good.cert, good.key, yesterday)).toThrow("clock right?");
  });

  test("a CA bundle is rejected unless it contains an unexpired certificate", () => {
    const expired = ca.issue({ days: -1 }).cert;
    expect(() => readCaBundle(expired, Date.now())).toThrow("put the new CA there");
    const both = file("both.crt", readFileSync(expired, "utf8") + ca.pem);
    expect(readCaBundle(both, Date.now())).toContain("BEGIN CERTIFICATE");
  });
});
