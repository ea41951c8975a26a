import { expect, test } from "vitest";
import { agentConfigFrom } from "../config.ts";
import { choosePorts } from "./port-choice.ts";

const SERVICE = { service: "web", port: "8080" };

test.each([
  ["without an identity", {}, true, false, "127.0.0.1:15001", true],
  ["with an identity and a command", SERVICE, true, true, "127.0.0.1:0", true],
  [
    "with an identity, a command and --listen",
    { listen: "127.0.0.1:15001" },
    true,
    true,
    "127.0.0.1:15001",
    false,
  ],
  ["with an identity that only calls others", {}, false, true, "127.0.0.1:15001", false],
  ["with an identity and an instance", SERVICE, false, true, "127.0.0.1:15001", true],
])(
  "choosePorts selects the request port of an agent %s",
  (_, flags, hasCommand, hasIdentity, listen, mayMoveListen) => {
    const config = agentConfigFrom({ flags, env: {} });
    expect(choosePorts(config, { hasCommand, hasIdentity })).toMatchObject({
      listen,
      mayMoveListen,
    });
  },
);
