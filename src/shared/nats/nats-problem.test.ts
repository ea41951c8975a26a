import { ErrorCode, NatsError } from "nats";
import { expect, test } from "vitest";
import { MeshError } from "../core/mesh-error.ts";
import { explainNatsError, natsPermissionAdvice } from "./nats-problem.ts";

const at = "nats://bus:4222";

test.each([
  [NatsError.errorForCode(ErrorCode.AuthorizationViolation), "auth", /refused the login/],
  [NatsError.errorForCode(ErrorCode.AuthenticationExpired), "auth", /renew the creds file/],
  [NatsError.errorForCode(ErrorCode.Timeout), "unreachable", /does not answer in time/],
  [new NatsError("'Slow Consumer'", ErrorCode.ProtocolError), "overload", /read too slowly/],
  [new NatsError("Unknown Op", ErrorCode.ProtocolError), "protocol", /Unknown Op/],
  [Object.assign(new Error("x"), { code: "ECONNRESET" }), "unreachable", /was reset/],
  [Object.assign(new Error("x"), { code: "CERT_HAS_EXPIRED" }), "tls", /has expired: renew it/],
  [Object.assign(new Error("a bad day"), { code: "EPROTO" }), "tls", /TLS failed \(a bad day\)/],
  [new MeshError("INVALID_ARGUMENT", "cannot use ca.pem"), "tls", /cannot use ca.pem/],
  [undefined, "unreachable", /the connection ended/],
  ["a string", "protocol", /a string/],
])("the NATS error %s is classified as %s", (error, kind, message) => {
  const problem = explainNatsError(at, error);
  expect(problem).toEqual({ kind, message: expect.stringMatching(message) });
  expect(problem.message).toMatch(/^NATS server nats:\/\/bus:4222: /);
});

test("the explanation of a TLS alert from a NATS server names the alert", () => {
  const message =
    "40:error:0A000412:SSL routines:ssl3_read_bytes:ssl/tls alert handshake failure:x";
  const error = Object.assign(new Error(message), { code: "ERR_SSL_X" });
  expect(explainNatsError(at, error).message).toBe(
    "NATS server nats://bus:4222: TLS failed on the server's side (handshake failure): see its log",
  );
});

test("a NATS client error is explained by its underlying cause", () => {
  const refused = Object.assign(new Error("x"), { code: "EHOSTUNREACH" });
  expect(explainNatsError(at, new NatsError("x", "ODD", refused)).message).toContain(
    "no route to it",
  );
});

test("the advice for a NATS permission error allows all subjects of the cluster", () => {
  expect(natsPermissionAdvice("publish", "weir.prod.v1.0.delta.abc")).toContain(
    `permissions { publish: { allow: ["weir.prod.>"] } }`,
  );
  expect(natsPermissionAdvice("subscribe", "x.y")).toContain(`subscribe: { allow: ["x.y"] }`);
});
