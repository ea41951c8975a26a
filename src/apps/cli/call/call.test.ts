import { expect, test } from "vitest";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";

test("`weir call` sends the given message, headers and timeout, and prints each response as a JSON line", async () => {
  const cli = new FakeCli();
  cli.answers = [{ id: "1" }, { id: "2" }];
  const options =
    "-H tenant:shop -H trace-bin:AAE= --timeout 1m30s --proto a.proto --proto b.proto";
  expect(await cli.run(`call shop/orders Get {"id":"1"} ${options} -o json`)).toBe(0);
  expect(cli.calls).toMatchObject([
    {
      service: "shop/orders",
      method: "Get",
      message: '{"id":"1"}',
      metadata: [
        ["tenant", "shop"],
        ["trace-bin", "AAE="],
      ],
      timeoutMs: 90_000,
      protoFiles: ["a.proto", "b.proto"],
    },
  ]);
  expect(cli.out).toBe('{"id":"1"}\n{"id":"2"}\n');
});

test("`weir call` sends an empty request by default, and reads standard input if the request is `-`", async () => {
  const cli = new FakeCli();
  cli.files.set("/dev/stdin", '{"id":"2"}');
  await cli.run("call orders Get");
  await cli.run("call orders Get -");
  expect(cli.calls.map(({ message }) => message)).toEqual(["{}", '{"id":"2"}']);
});

test.each([
  { status: "OK", exit: 0 },
  { status: "INVALID_ARGUMENT", exit: 2 },
  { status: "NOT_FOUND", exit: 3 },
  { status: "UNAVAILABLE", exit: 4 },
  { status: "UNAUTHENTICATED", exit: 5 },
  { status: "ABORTED", exit: 6 },
  { status: "DEADLINE_EXCEEDED", exit: 7 },
  { status: "DATA_LOSS", exit: 1 },
])("weir call maps the gRPC status $status to exit code $exit", async ({ status, exit }) => {
  const cli = new FakeCli();
  cli.callEnd = { status, message: "so it was" };
  expect(await cli.run("call orders Get")).toBe(exit);
  expect(cli.said).toBe(status === "OK" ? "" : `weir: so it was (${status})\n`);
});

test.each([
  { flag: "-H tenant", says: "NAME: VALUE" },
  { flag: "--timeout soon", says: "500ms" },
])("weir call rejects $flag and shows the correct format", async ({ flag, says }) => {
  const cli = new FakeCli();
  expect(await cli.run(`call orders Get ${flag}`)).toBe(2);
  expect(cli.said).toContain(says);
  expect(cli.calls).toEqual([]);
});
