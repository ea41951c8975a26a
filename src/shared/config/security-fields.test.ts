import { describe, expect, test } from "vitest";
import { z } from "zod";
import { plaintextPortViolations, securityShape, securityViolations } from "./security-fields.ts";

const schema = z.strictObject(securityShape);

/** The names of the invalid settings. */
function wrong(settings: z.input<typeof schema>, ports: Record<string, string> = {}): string[] {
  return securityViolations(schema.parse(settings), ports).map(({ path }) => path.join("."));
}

const PAIR = { cert: "a.crt", key: "a.key" };
const FAR = { listen: "127.0.0.1:1", admin: "0.0.0.0:2" };

describe("listener port security", () => {
  test("a plaintext port is allowed only on loopback", () => {
    expect(wrong({}, { listen: "127.0.0.1:1", admin: "[::1]:2" })).toEqual([]);
    expect(wrong({}, FAR)).toEqual(["admin"]);
    expect(wrong({}, { listen: "[::]:1", admin: "10.0.0.1:2" })).toEqual(["listen", "admin"]);
  });

  test("a port may listen outside loopback if TLS is configured or plaintext is explicitly allowed", () => {
    expect(wrong({ tls: PAIR }, FAR)).toEqual([]);
    expect(wrong({ insecure: true }, FAR)).toEqual([]);
  });

  test("a non-loopback port needs TLS even with a token, which could be intercepted", () => {
    expect(wrong({ tokenFile: "tokens" }, FAR)).toEqual(["admin"]);
  });

  test("a DNS port outside loopback needs --insecure, because TLS cannot protect it", () => {
    const wrongOpen = (settings: z.input<typeof schema>, dns: string | undefined) =>
      plaintextPortViolations(schema.parse(settings), { dns }).map(({ path }) => path.join("."));
    expect(wrongOpen({ tls: PAIR, tokenFile: "tokens" }, "0.0.0.0:53")).toEqual(["dns"]);
    expect(wrongOpen({ tls: PAIR, insecure: true }, "0.0.0.0:53")).toEqual([]);
    expect(wrongOpen({}, "127.0.0.1:53")).toEqual([]);
    expect(wrongOpen({}, undefined)).toEqual([]);
  });
});

test.each([
  [{ cert: "a.crt" }, ["tls.cert"]],
  [{ key: "a.key" }, ["tls.key"]],
  [{ clientCa: "ca.crt" }, ["tls.clientCa"]],
  [{ cert: "a.crt", clientCa: "ca.crt" }, ["tls.cert", "tls.clientCa"]],
  [{ ...PAIR, clientCa: "ca.crt" }, []],
])(
  "the TLS settings %j are valid only if the certificate and the key are both given",
  (tls, expected) => {
    expect(wrong({ tls })).toEqual(expected);
  },
);
