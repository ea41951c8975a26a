import { expect, test } from "vitest";
import { agentConfigFrom } from "../config.ts";

test.each([
  [{ docker: "10.87.0.0" }, {}, "", /IPv4 network/],
  [{}, { DOCKER_HOST: "ssh://elsewhere" }, "", /DOCKER_HOST/],
  [{ service: "web", port: "80" }, {}, "", /label the container/],
  [{ capture: true }, {}, "", /capture.*cannot be used with --docker/],
  [{}, {}, "restartSignal: SIGINT", /cannot be used with --docker/],
  [{}, {}, "programs: [{ service: web, port: 80 }]", /takes only service, join/],
])("--docker rejects the flags %j, variables %j and file %j", (flags, env, fileText, expected) => {
  expect(() =>
    agentConfigFrom({ flags: { docker: "10.87.0.0/16", ...flags }, env, fileText }),
  ).toThrow(expected);
});
