import { expect, test } from "vitest";
import { argumentsWithoutSecrets, withoutSecrets } from "./without-secrets.ts";

test.each([
  ["127.0.0.1:7400", "127.0.0.1:7400"],
  ["nats://127.0.0.1:4222", "nats://127.0.0.1:4222"],
  ["nats://weir:hunter2@127.0.0.1:4222", "nats://***@127.0.0.1:4222"],
  ["nats://hunter2@127.0.0.1:4222", "nats://***@127.0.0.1:4222"],
  ["nats://weir:hun ter@2/@127.0.0.1:4222", "nats://***@127.0.0.1:4222"],
  ["/healthz?full=1&api_token=hunter2", "/healthz?full=1&api_token=***"],
  ["web@rack-7:8080", "web@rack-7:8080"],
  [15_000, 15_000],
  [undefined, undefined],
  [
    ["tls://a:hunter2@b", "tls://c"],
    ["tls://***@b", "tls://c"],
  ],
  [
    { tokenFile: "/etc/token", metadata: { dbPassword: "hunter2", version: "v1" } },
    { tokenFile: "/etc/token", metadata: { dbPassword: "***", version: "v1" } },
  ],
])("the setting value %o is shown with secrets masked as %o", (value, shown) => {
  expect(withoutSecrets(value)).toEqual(shown);
});

test.each([
  ["agent --join weir-join-1.abc.hunter2 --port 80", "agent --join weir-join-1.abc.*** --port 80"],
  ["region join us weir-region-1.abc.hunter2", "region join us weir-region-1.abc.***"],
  ["server --nats tls://weir:hunter2@a,tls://weir:hunter2@b", "server --nats tls://***@b"],
  ["server --nats=weir:hunter2@a:4222", "server --nats=***@a:4222"],
  ["agent --traces=https://me:hunter2@a/?key=hunter2", "agent --traces=https://***@a/?key=***"],
  [
    "call -H authorization:hunter2 -Hcookie:hunter2 a:1",
    "call -H authorization:*** -Hcookie:*** a:1",
  ],
  ["server --nats nats://a:4222 --nats-user a@b", "server --nats nats://a:4222 --nats-user a@b"],
  ["agent --upstream db@db-1:5432/tcp", "agent --upstream db@db-1:5432/tcp"],
])("the process list shows the arguments %j as %j", (given, shown) => {
  expect(argumentsWithoutSecrets(given.split(" ")).join(" ")).toBe(shown);
});
