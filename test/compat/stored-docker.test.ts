import { cpSync } from "node:fs";
import { expect, test } from "vitest";
import { closedPortsSchema } from "../../src/apps/agent/closed-ports/io/close-ports.ts";
import {
  openAddressFile,
  openImageFile,
  openPortFile,
  openRegistrationFile,
} from "../../src/apps/agent/docker/io/state-files.ts";
import { openJsonFile } from "../../src/apps/agent/runtime/io/json-file.ts";
import type { CacheDirectory } from "../../src/apps/agent/runtime/io/state-directory.ts";
import { CLOSED_PORTS_FILE } from "../../src/shared/files/formats.ts";
import { quietLog } from "../support/control-plane/control-plane.ts";
import { scratchFolder } from "../support/harness/scratch-folder.ts";
import {
  CLOSED_PORTS,
  DOCKER_ADDRESSES,
  DOCKER_IMAGES,
  DOCKER_PORTS,
  DOCKER_REGISTRATIONS,
  DOCKER_SUBNET,
} from "./fixtures/contents.ts";
import { fixturePath } from "./state-folder.ts";

function copyOf(commit: string): CacheDirectory {
  const path = scratchFolder();
  cpSync(fixturePath(commit), path, { recursive: true });
  return { path, mayWrite: () => true };
}

test("a Docker agent's service addresses written by commit 2359d23c load completely", () => {
  expect(openAddressFile(copyOf("2359d23c"), DOCKER_SUBNET, quietLog).saved).toEqual(
    DOCKER_ADDRESSES,
  );
});

test("a Docker agent's registrations written by commit cadd6688 load completely", () => {
  expect(openRegistrationFile(copyOf("cadd6688"), quietLog).saved).toEqual(DOCKER_REGISTRATIONS);
});

test("a Docker agent's images written by commit 58b2fc9a load completely", () => {
  expect(openImageFile(copyOf("58b2fc9a"), quietLog).saved).toEqual(DOCKER_IMAGES);
});

test("a Docker agent's found ports written by commit e12edcb10 load completely", () => {
  expect(openPortFile(copyOf("e12edcb10"), quietLog).saved).toEqual(DOCKER_PORTS);
});

test("an agent's closed ports written by commit 68671679c load completely", () => {
  const folder = copyOf("68671679c");
  const file = openJsonFile(folder, "closed-ports", CLOSED_PORTS_FILE, closedPortsSchema, quietLog);
  expect(file.saved).toEqual(CLOSED_PORTS);
});
