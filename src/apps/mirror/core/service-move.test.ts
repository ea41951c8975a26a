import { expect, test } from "vitest";
import { anInstance } from "../../../../test/support/registry/builders.ts";
import { CONSUL_FORMAT, serializeConsulInstance } from "./consul-format.ts";
import { type MirroredService, mirrorEntryPrefix } from "./mirrored-service.ts";
import { formatMigrationProgress, planServiceMigration } from "./service-move.ts";

const USERS: MirroredService = {
  namespace: "default",
  service: "users",
  path: "Users",
  registry: "consul",
  mark: mirrorEntryPrefix("", "default", "users", ""),
  format: CONSUL_FORMAT,
};

function entry(
  Port: number,
  more: { IsCritical?: boolean; Kind?: string; Checks?: string[] } = {},
) {
  const fields = { ID: "u", Name: "Users", Address: "127.0.0.1", Tags: [], Meta: {} };
  return serializeConsulInstance({ ...fields, Port, ...more });
}

test.each([
  { what: "one that has not moved", entries: { a: entry(1) }, there: 1 },
  { what: "one that registers with both", entries: { a: entry(80) }, there: 0 },
  { what: "no copy of Weir's own", entries: { [`${USERS.mark}x`]: entry(80) }, there: 0 },
  {
    what: "one that fails its checks",
    entries: { a: entry(1, { IsCritical: true }) },
    there: 1,
    note: /gets no requests/,
  },
  { what: "none without a port", entries: { a: entry(0) }, there: 0, note: /without a port/ },
  {
    what: "no proxy",
    entries: { a: entry(1, { Kind: "connect-proxy" }) },
    there: 0,
    note: /proxy/,
  },
  {
    what: "one whose check Weir does not have",
    entries: { a: entry(1, { Checks: ["http", "script"] }) },
    there: 1,
    note: /than script in Weir/,
  },
])(
  "a migration plan counts the instances that are only in the source registry: $what",
  ({ entries, there, note }) => {
    const ports = [{ name: "http", port: 80, protocol: "http1" as const }];
    const known = [anInstance({ id: "x", service: "users", ports })];
    const plan = planServiceMigration(USERS, known, new Map(Object.entries(entries)));
    expect(plan).toMatchObject({ path: "Users", there, here: 1 });
    expect(plan.notes.join()).toMatch(note ?? /^$/);
  },
);

test("a migration plan names an instance that Weir would reject, with the reason", () => {
  const Meta = { long: "x".repeat(300) };
  const text = serializeConsulInstance({ ID: "u", Address: "127.0.0.1", Port: 1, Tags: [], Meta });
  expect(planServiceMigration(USERS, [], new Map([["u@node", text]])).notes).toEqual([
    expect.stringMatching(/^u@node stays behind: .*300 bytes/),
  ]);
});

test("the progress text lists the remaining services, largest first", () => {
  const move = (path: string, there: number, here: number) => ({
    service: path,
    path,
    there,
    here,
  });
  expect(
    formatMigrationProgress("Consul", [
      move("users", 1, 4),
      move("cart", 2, 5),
      move("shop", 0, 0),
    ]),
  ).toBe("3 of 12 instances still register with Consul: cart (2), users (1)");
  expect(formatMigrationProgress("Consul", [move("users", 0, 4)])).toBe(
    "all instances (4) register with Weir, none only with Consul",
  );
});
