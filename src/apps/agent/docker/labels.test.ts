import { expect, test, vi } from "vitest";
import { aContainer } from "../../../../test/support/docker/recorded-container.ts";
import { NO_LOCALITY } from "../../../shared/core/instance.ts";
import type { Container } from "./core/container.ts";
import { type Membership, readMembership } from "./labels.ts";

function read(
  labels: Container["labels"],
  changes: Partial<Container> = {},
): Membership | undefined {
  return readMembership(
    aContainer({ labels: { service: "orders", ...labels }, exposedPorts: [80], ...changes }),
    { namespace: "shop", locality: NO_LOCALITY, docker: { containerRange: "10.87.0.0/17" } },
    { probe: vi.fn(), otherAddresses: () => [] },
  );
}

test("labels select the ports and the instance's fields", () => {
  expect(read({ port: "none" })).toEqual({
    service: "shop/orders",
    isShared: false,
    directAccess: "blocked",
    local: undefined,
    listedPorts: [],
    findsPorts: false,
    mayOnlyCall: false,
    probedPorts: [],
  });
  expect(read({})?.local?.instance.ports).toEqual([{ name: "main", port: 80, protocol: "http1" }]);
  expect(
    read({
      port: "81, 82",
      protocol: "http2, tcp",
      instance: "{ weight: 5, probe: { http: /up } }",
    })?.local,
  ).toMatchObject({
    instance: {
      weight: 5,
      ports: [
        { port: 81, protocol: "http2" },
        { port: 82, protocol: "tcp" },
      ],
    },
    probe: { target: { host: "10.87.0.2", port: 81, path: "/up" } },
  });
});

test.each<[Container["labels"], number[], number[], boolean]>([
  [{}, [80], [80], true],
  [{}, [], [], true],
  [{ port: "81, auto", protocol: "grpc" }, [80], [81], true],
  [{ port: "auto", shared: "true" }, [80, 443], [], true],
  [{ port: "81" }, [80], [81], false],
])(
  "the labels %j with the exposed ports %j list %j, and find others: %s",
  (labels, exposedPorts, listed, findsPorts) => {
    const membership = read(labels, { exposedPorts });
    expect([membership?.listedPorts.map(({ port }) => port), membership?.findsPorts]).toEqual([
      listed,
      findsPorts,
    ]);
  },
);

test.each<[Container["labels"], Partial<Container>, RegExp]>([
  [{ ports: "80" }, {}, /ports is unknown; did you mean weir.mesh\/port/],
  [{}, { labels: { port: "80" } }, /service is missing/],
  [{ service: "My_Shop" }, {}, /service is "My_Shop"/],
  [{ port: "80:80" }, {}, /port is "80:80"/],
  [{ port: "auto,80" }, {}, /may end with auto/],
  [{ port: "80,80" }, {}, /distinct/],
  [{}, { exposedPorts: [80, 443] }, /port is missing.*80, 443/],
  [{ shared: "yes" }, {}, /shared is "yes"/],
  [{ "stop-signal": "SIGQIT" }, {}, /stop-signal is "SIGQIT"/],
  [{ "stop-signal": "QUIT" }, { labelledStopSignal: 3, stopSignal: 15 }, /has no effect/],
  [{ protocol: "udp" }, {}, /protocol is "udp"/],
  [{ protocol: "tcp,tcp" }, {}, /once for each port/],
  [{ protocol: "tcp" }, { exposedPorts: [] }, /protocol has no effect/],
  [{ instance: "{ wieght: 1 }" }, {}, /instance is invalid.*wieght/],
  [{ instance: "{" }, {}, /instance is invalid/],
  [{ instance: "inbound: none" }, {}, /inbound/],
  [{ instance: "probe: { none: true }" }, {}, /probe/],
  [{}, { isOnBridge: false, sharesBridgeAddress: true }, /container that network_mode names/],
  [{}, { isOnBridge: false }, /network weir-mesh/],
  [{}, { imageLabels: { service: "orders" } }, /the image has the same label/],
  [{}, { imageLabels: undefined }, /recreate the container/],
])("the labels %j on a container with %j are rejected", (labels, changes, expected) => {
  expect(() => read(labels, changes)).toThrow(expected);
});
