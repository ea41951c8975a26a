import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { AcmeFolder } from "../../src/apps/agent/gateway/certificates/io/acme-folder.ts";
import { quietLog } from "../support/control-plane.ts";
import { scratchFolder } from "../support/scratch-folder.ts";
import { ACME_ACCOUNT_KEY, ACME_HOST } from "./fixtures/contents.ts";
import { fixture } from "./state-folder.ts";

test("a gateway's account and hosts of 1bd9ccdb open whole", () => {
  const stateDir = scratchFolder();
  cpSync(fixture("1bd9ccdb"), join(stateDir, "acme"), { recursive: true });
  const store = new AcmeFolder(stateDir, quietLog);
  expect(store.hosts().map((host) => store.read(host))).toEqual([ACME_HOST]);
  expect(store.readAccount()).toEqual({ key: ACME_ACCOUNT_KEY });
});
