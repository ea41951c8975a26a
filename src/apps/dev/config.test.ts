import { expect, test } from "vitest";
import { devConfigFrom } from "./config.ts";

test.each([
  [{}, "", ".weir/agent"],
  [{}, "stateDir: own", "own"],
  [{ stateDir: "both" }, "stateDir: own", "both/agent"],
])("with the flags %j and the file %j, the agent's state is in %s", (flags, text, folder) => {
  const { agent } = devConfigFrom({ flags, env: {}, file: { path: "dev.yaml", text } });
  expect(agent.stateDir).toBe(folder);
});
