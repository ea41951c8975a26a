import { expect, test } from "vitest";
import { aContainer } from "../../../../../test/support/docker/recorded-container.ts";
import { type Container, findStop, mayMeanOutsideName } from "./container.ts";
import { memberWarnings, missingLabelWarnings, spoofingWarnings } from "./container-warnings.ts";

test.each<[string, Partial<Container>, number[], number | "none" | "no stop"]>([
  ["SIGCONT is followed by the image's signal", { imageStopSignal: 3 }, [18], 3],
  ["a label replaces the image's signal", { imageStopSignal: 3, labelledStopSignal: 2 }, [18], 2],
  ["SIGTERM follows if the image's signal is SIGCONT too", { imageStopSignal: 18 }, [18], 15],
  ["the image's signal is sent only once", {}, [18, 15], "none"],
  ["an ordinary stop signal needs no further signal", { stopSignal: 2 }, [2], "none"],
  ["SIGKILL needs no further signal", {}, [9], "none"],
  ["SIGHUP is no stop", {}, [1], "no stop"],
  ["SIGCONT is no stop unless it is the stop signal", { stopSignal: 15 }, [18], "no stop"],
  ["a signal to the previous process is no stop", { startedAtMs: 2_000 }, [18], "no stop"],
  [
    "a container that outlives its grace period is not stopping",
    { graceMs: 1_000 },
    [15],
    "no stop",
  ],
])("%s", (_, changes, signals, owed) => {
  const stop = findStop(
    aContainer({ startedAtMs: 0, ...changes }),
    signals.map((signal) => ({ signal, atMs: 1_000 })),
    10_000,
  );
  expect(stop).toEqual(
    owed === "no stop"
      ? undefined
      : { beganAtMs: 1_000, drainUntilMs: 31_000, owedSignal: owed === "none" ? undefined : owed },
  );
});

test.each<[Partial<Container>, RegExp]>([
  [{}, /^$/],
  [{ droppedCapabilities: ["ALL"] }, /^$/],
  [{ droppedCapabilities: [] }, /NET_RAW/],
  [{ addedCapabilities: ["NET_RAW"] }, /NET_RAW/],
  [{ addedCapabilities: ["ALL"] }, /^it has the capability NET_ADMIN/],
  [{ isPrivileged: true }, /privileged/],
  [{ dnsServers: [] }, /set dns: 10.87.0.1/],
  [{ dnsSearch: [] }, /set dns_search: weir/],
  [{ dnsSearch: ["Weir."], dnsOptions: ["ndots:2"] }, /^$/],
  [{ dnsOptions: [] }, /ndots:1/],
  [{ dnsOptions: ["ndots:1", "ndots:0"] }, /ndots:1/],
  [{ stopSignal: 15 }, /SIGCONT/],
  [{ pid: 0 }, /pid: host/],
  [{ publishedPorts: [80] }, /port 80 is published/],
])("the warnings about a container with %j match %s", (changes, expected) => {
  const container = aContainer({
    dnsSearch: ["weir"],
    dnsOptions: ["ndots:1"],
    pid: 7,
    ...changes,
  });
  const ofMember = memberWarnings(container, [{ name: "main", port: 80, protocol: "http1" }], {
    gateway: "10.87.0.1",
    isSecured: true,
  });
  expect([...spoofingWarnings(container), ...ofMember].join()).toMatch(expected);
});

test.each<[Partial<Container>, RegExp]>([
  [{ labels: {} }, /no label weir.mesh\/service/],
  [{ labels: { service: "web" } }, /^$/],
  [{ labels: {}, isOnBridge: false, sharesBridgeAddress: true }, /^$/],
])("the warning about missing labels for %j matches %s", (changes, expected) => {
  expect(missingLabelWarnings(aContainer(changes)).join()).toMatch(expected);
});

const otherNetworks = [
  { name: "default", address: "", aliases: [], isInternal: false, isOnHost: true, subnets: [] },
];

test.each<[string, Partial<Container>, boolean]>([
  ["redis.weir", {}, false],
  ["redis.weir", { otherNetworks }, true],
  ["redis.weir", { dnsSearch: ["weir", "example.com"] }, true],
  ["orders.shop.weir", { otherNetworks }, false],
  ["example.com.weir", { dnsOptions: ["ndots:2"] }, true],
])("%s from a container with %j may mean an outside name: %s", (name, changes, expected) => {
  expect(mayMeanOutsideName(aContainer(changes), name)).toBe(expected);
});

test.each<[Record<string, string>, Partial<Container>]>([
  [{ version: "5.5.1" }, { project: undefined }],
  [
    { version: "5.5.1", oneoff: "False" },
    { project: "shop", stopsBeforeDependencies: false },
  ],
  [{ version: "2.29.7", oneoff: "False" }, { stopsBeforeDependencies: true }],
])("Compose's labels %j mean %j", (labels, expected) => {
  const all = Object.entries({
    project: "shop",
    depends_on: "db:service_started:false",
    ...labels,
  });
  const Labels = Object.fromEntries(
    all.map(([key, value]) => [`com.docker.compose.${key}`, value]),
  );
  expect(aContainer({}, { Labels })).toMatchObject(expected);
});
