import { expect, test } from "vitest";
import { installProgramsOrSkip } from "../harness/needs.ts";
import { SMALL_SCALE } from "../harness/scale.ts";
import { runClientContracts } from "./clients.ts";
import { registrationClients } from "./programs.ts";

test("all registration clients and agents pass the client contract suites", async (context) => {
  await installProgramsOrSkip(context, registrationClients);
  const { result, shortfalls } = await runClientContracts(SMALL_SCALE, () => undefined);
  expect(shortfalls).toEqual([]);
  expect(result.figures).toEqual({ clients: 7, scenarios: 17, wrong: 0 });
});
