import { expect, test } from "vitest";
import { withoutSecrets } from "./without-secrets.ts";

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
