import { expect, test } from "vitest";
import { wordsOf } from "../../../../test/support/cli/example-words.ts";
import { FakeCli } from "../../../../test/support/cli/fake-cli.ts";
import { createProgramLoader } from "../programs/loadable-programs.ts";
import { runCli } from "../programs/program.ts";

const HTTPS = "gateway --route a --https 127.0.0.1:1 --https-cert c --https-key k";
const RELAY = "gateway --relay 127.0.0.1:1";
const AGENT = "agent --drain-deadline 1s --restart-hold 1s --route-hosts a --keep-tcp-ports-open";

test.each<[string, string, Record<string, string>?]>([
  ["server --datacenter a", "--datacenter"],
  ["server --datacenter a --dns 127.0.0.1:1", ""],
  ["agent --trace-rate 0.5", "--trace-rate"],
  ["agent --trace-rate 0.5 --config-text 'traces: http://a'", ""],
  [`${HTTPS} --trace-rate 0.5`, "", { OTEL_EXPORTER_OTLP_ENDPOINT: "http://a" }],
  ["agent", "", { WEIR_TRACE_RATE: "0.5" }],
  ['agent --join "$TOKEN" --control-plane-token-file t', "--control-plane-token-file"],
  ["agent --control-plane-tls-server-name cp", "--control-plane-tls-server-name"],
  ["agent --control-plane-tls-server-name cp --ca c", ""],
  ["agent --route-hosts a --tls-cert c --tls-key k", "--route-hosts"],
  [`${HTTPS} --redirect`, "--redirect"],
  [`${HTTPS} --no-redirect`, ""],
  [`${HTTPS} --redirect --http 127.0.0.1:2`, ""],
  ["kubernetes --pod-control-plane a:1", "--pod-control-plane"],
  ["kubernetes --pod-control-plane a:1 --gateway-api", ""],
  ["kubernetes --image weir", "--image"],
  ["kubernetes --image weir --gateway-api", ""],
  ["kubernetes --image weir --webhook 127.0.0.1:1 --webhook-cert c --webhook-key k", ""],
  ["kubernetes", "", { WEIR_IMAGE: "weir" }],
  ["kubernetes --webhook 127.0.0.1:1 --webhook-cert c --webhook-key k", "", { WEIR_IMAGE: "weir" }],
  [`${RELAY} --retries-attempts 1 --idle-timeout 1s`, "--retries-attempts --idle-timeout"],
  [`${RELAY} --timeouts-connect 1s --head-timeout 1s --max-connections 9 --close-timeout 1s`, ""],
  [`${RELAY} --idle-timeout 1s --route a --http 127.0.0.1:2`, ""],
  [`${RELAY} --idle-timeout 1s --config-text 'listeners: [{listen: 127.0.0.1:2, route: a}]'`, ""],
  [`${RELAY} --subscribe a --locality-zone z`, "--locality-zone --subscribe"],
  [`${RELAY} --subscribe a --locality-zone z --route a --http 127.0.0.1:2`, ""],
  ["agent --restart-signal SIGINT", "--restart-signal"],
  ["agent --restart-signal SIGINT --service a --port 80", ""],
  ["agent --restart-signal SIGINT --service a --port 80 --restart-hold 0s", "--restart-signal"],
  [AGENT, "--drain-deadline --restart-hold --route-hosts --keep-tcp-ports-open"],
  [`${AGENT} --service a --port 80 --upstream db:5432/tcp`, ""],
  ["agent --route-hosts a --config-text 'routes: [{pathPrefix: /a, service: a}]'", ""],
  [`${AGENT} --config file`, ""],
  [AGENT, "", { WEIR_CONFIG: "file" }],
])("`weir %s` warns about: %s", async (line, flags, env = {}) => {
  const cli = new FakeCli();
  const context = { ...cli.context(), env };
  const own = { hasTerminal: () => false, isInteractive: () => false, ensureReaper: () => true };
  const programs = createProgramLoader({ context, own, readText: () => "" });
  expect(await runCli(wordsOf(`config ${line}`), context, programs), cli.said).toBe(0);
  expect(cli.said.match(/\S+(?= has no effect)/g)?.join(" ") ?? "").toBe(flags);
});
