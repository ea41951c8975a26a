import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { savedService as service } from "../../../test/support/client/saved-services.ts";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import type { AgentSnapshot, SavedService } from "../last-known-good.ts";
import { createEndpointFile, MAX_SAVED_AGE_MS } from "./endpoint-file.ts";

const known = (services: readonly SavedService[]): AgentSnapshot => ({ services, positions: [] });

function open(folder = scratchFolder()) {
  const clock = new FakeClock();
  const problems: string[] = [];
  const path = join(folder, "state", "endpoints");
  const file = createEndpointFile(path, clock, (reason) => problems.push(reason));
  return { clock, problems, path, file, folder };
}

test("saved services, including large and empty ones, are loaded unchanged", async () => {
  const { file, clock, problems } = open();
  const defaults = { protocol: "grpc", policy: "policy-of-2030" } as const;
  const services = [
    service("empty", 0),
    { ...service("large", 1_203), defaults },
    service("one", 1),
  ];
  const positions = [{ replicaId: "cp-1", epoch: 1_700_000_000_001, sequence: 17 }];
  await file.save({ services, positions });
  expect(file.load()).toEqual({ services, positions, savedAtWallMs: clock.wallMs() });
  expect(problems).toEqual([]);
});

test("a missing endpoint file is not reported as a problem", () => {
  const { file, problems } = open();
  expect(file.load()).toBeUndefined();
  expect(problems).toEqual([]);
});

test("the last of several concurrent saves wins", async () => {
  const { file } = open();
  await Promise.all([1, 2, 3].map((count) => file.save(known([service("orders", count)]))));
  expect(file.load()?.services[0]?.endpoints).toHaveLength(3);
});

test("saved endpoints expire after one day", async () => {
  const { file, clock, problems } = open();
  await file.save(known([service("orders", 1)]));
  clock.advance(MAX_SAVED_AGE_MS);
  expect(file.load()?.services).toHaveLength(1);
  clock.advance(1);
  expect(file.load()).toBeUndefined();
  expect(problems).toEqual([
    expect.stringMatching(/is 24 hours old, more than 24; it was not used$/),
  ]);
});

test("a damaged endpoint file is renamed and reported, and later saves succeed", async () => {
  const { file, path, problems, folder } = open();
  await file.save(known([service("orders", 1)]));
  writeFileSync(path, readFileSync(path).subarray(0, -3));
  expect(file.load()).toBeUndefined();
  expect(problems).toEqual([expect.stringMatching(/set aside as .*endpoints\.corrupt-1$/)]);
  await file.save(known([service("orders", 2)]));
  expect(file.load()?.services[0]?.endpoints).toHaveLength(2);
  expect(readdirSync(join(folder, "state")).sort()).toEqual(["endpoints", "endpoints.corrupt-1"]);
});

test("saving fails with STORAGE_FAILED if the directory cannot be created", async () => {
  const { file, folder } = open();
  writeFileSync(join(folder, "state"), "");
  await expect(file.save(known([]))).rejects.toMatchObject({ code: "STORAGE_FAILED" });
});
