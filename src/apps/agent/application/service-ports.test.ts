import { expect, test, vi } from "vitest";
import { quietLog } from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { settingsFor } from "../../../proxy/settings.ts";
import { TrafficReporter } from "../../../proxy/telemetry/traffic-reporter.ts";
import { ServiceTable } from "../../../proxy/upstream/service-table.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { agentConfigFrom } from "../config.ts";
import { ServicePortManager } from "./service-ports.ts";

function aPortWithoutInstances(keepsOpen: boolean) {
  const [clock, config] = [new FakeClock(), agentConfigFrom({ flags: {}, env: {} })];
  const table = new ServiceTable({
    clock,
    log: quietLog,
    wantsAll: false,
    settingsOf: (key) => settingsFor(config, key),
    isPolicyFixed: () => false,
    onSubscribe() {},
    onForget() {},
    onIdle() {},
    onChange() {},
  });
  table.subscribe("default", "db");
  const setAccepting = vi.fn(async () => {});
  const ports = new ServicePortManager(table, clock, quietLog, keepsOpen);
  ports.follow({
    address: "db:5432",
    service: serviceKey("default", "db"),
    destination: {},
    isTcp: true,
    waitsForEndpoints: false,
    setAccepting,
  });
  const reporter = new TrafficReporter();
  const reportAfter = (ms: number) => {
    clock.advance(ms);
    return reporter.take(table.upstreams(), []);
  };
  return { ports, setAccepting, reportAfter };
}

test("with keepTcpPortsOpen, the port of a service without instances stays open", () => {
  const { setAccepting, reportAfter } = aPortWithoutInstances(true);
  expect([setAccepting.mock.calls, reportAfter(60_000)]).toEqual([[], []]);
});

test("a closed local port appears in the status, and counts no failed calls", () => {
  const { ports, setAccepting, reportAfter } = aPortWithoutInstances(false);
  expect(setAccepting.mock.calls).toEqual([[false]]);
  expect(ports.closedPorts()).toMatchObject([
    { service: "default/db", address: "db:5432", isServiceUp: false },
  ]);
  expect(reportAfter(60_000)).toEqual([]);
});
