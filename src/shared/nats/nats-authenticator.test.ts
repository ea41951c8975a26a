import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { nkeys } from "nats";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { natsAuthenticatorFor } from "./nats-authenticator.ts";
import { parseNatsServers } from "./nats-settings.ts";

function answer(content: string, kind: "credsFile" | "nkeyFile" | "tokenFile"): unknown {
  const path = join(scratchFolder(), "secret");
  writeFileSync(path, content);
  const settings = { servers: ["bus"], [kind]: path };
  const [server] = parseNatsServers(settings);
  if (server === undefined) throw new Error("no server");
  return natsAuthenticatorFor(settings, server)?.("nonce");
}

test("a NATS creds file authenticates with its JWT and a signature by its seed", () => {
  const seed = Buffer.from(nkeys.createUser().getSeed()).toString();
  const creds = `-----BEGIN NATS USER JWT-----\nabc.def\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n${seed}\n------END USER NKEY SEED------`;
  expect(answer(creds, "credsFile")).toMatchObject({
    jwt: "abc.def",
    nkey: expect.stringMatching(/^U/),
    sig: expect.stringMatching(/./),
  });
});

test.each([
  ["no creds", "credsFile", /contains no valid user credentials: check the file/],
  ["SUABC", "nkeyFile", /contains no valid nkey seed: check the file/],
  [" \n", "tokenFile", /is empty/],
  ["x".repeat(70_000), "tokenFile", /larger than 64 KiB/],
] as const)("the content %.10j is rejected as a NATS %s", (content, kind, message) => {
  expect(() => answer(content, kind)).toThrow(message);
});
