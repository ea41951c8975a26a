import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { AcmeFolder } from "../../src/apps/agent/gateway/certificates/io/acme-folder.ts";
import { quietLog } from "../support/control-plane/control-plane.ts";
import { scratchFolder } from "../support/harness/scratch-folder.ts";
import {
  ACME_ACCOUNT,
  ACME_ACCOUNT_KEY,
  ACME_HOST,
  ACME_HOST_IN_PROGRESS,
} from "./fixtures/contents.ts";
import { fixturePath } from "./state-folder.ts";

test.each([
  ["1bd9ccdb", { key: ACME_ACCOUNT_KEY }, ACME_HOST],
  ["23d9cbef", ACME_ACCOUNT, ACME_HOST_IN_PROGRESS],
])(
  "a gateway's ACME account and hosts written by commit %s load completely",
  (commit, account, saved) => {
    const stateDir = scratchFolder();
    cpSync(fixturePath(commit), join(stateDir, "acme"), { recursive: true });
    const store = new AcmeFolder(stateDir, quietLog);
    expect(store.hosts().map((host) => store.read(host))).toEqual([saved]);
    expect(store.readAccount()).toEqual(account);
  },
);
