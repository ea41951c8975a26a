import { expect, test } from "vitest";
import { matchRoute, matchViaConnection, routeTable } from "./match.ts";
import { proxyOnlyAddress, readUpstreams } from "./upstream.ts";
import {
  namesByAddress,
  placeUpstreams,
  type UpstreamPlacementOptions,
} from "./upstream-places.ts";

const read = (...texts: string[]) => readUpstreams(texts, "shop");

function placed(texts: string[], more: Partial<UpstreamPlacementOptions> = {}) {
  return placeUpstreams(read(...texts).upstreams, {
    salt: "a",
    ownPorts: [],
    isCaptured: false,
    ...more,
  });
}

test.each([
  ["orders:8080", "shop/orders", "orders", 4],
  ["Orders.edge:80", "edge/orders", "orders.edge", 3],
  ["orders.edge.svc.cluster.local.:80", "edge/orders", "orders.edge.svc.cluster.local", 3],
  ["orders.weir:80", "shop/orders", "orders.weir", 1],
  ["data/postgres=main_db.internal:5432", "data/postgres", "main_db.internal", 1],
  ["postgres=localhost:5432", "shop/postgres", "127.0.0.1", 0],
])("the upstream %s is parsed as the service %s at %s", (text, service, host, nameCount) => {
  const [one] = read(text).upstreams;
  expect([`${one?.namespace}/${one?.service}`, one?.host, one?.names.length]).toEqual([
    service,
    host,
    nameCount,
  ]);
});

test.each([
  [["orders"], "write NAME:PORT"],
  [["orders:0"], "write NAME:PORT"],
  [["db.example.com:5432"], "write SERVICE=db.example.com:5432"],
  [["10.0.0.1:80"], "write SERVICE=10.0.0.1:80"],
  [["Db!=127.0.0.1:80"], "Db! is not a service name"],
  [["db=0.0.0.0:80"], "no loopback address"],
  [["orders:80", "orders.shop:80"], "earlier upstream"],
  [["orders:80", "cart=orders:81"], "earlier upstream"],
  [["a=127.0.0.1:80", "b=127.0.0.1:80"], "earlier upstream"],
])("the upstreams %j are rejected", (texts, why) => {
  expect([...read(...texts).problems.values()]).toEqual([expect.stringContaining(why)]);
});

test("only declared upstream names and ports are routed, which prevents DNS rebinding", () => {
  const table = routeTable("shop", [], [], read("orders:8080", "web:80").upstreams);
  const hosts = [
    "orders:8080",
    "ORDERS.shop.svc.:8080",
    `${proxyOnlyAddress("orders")}:8080`,
    "web",
  ];
  expect(hosts.map((host) => matchRoute(table, host, "/")?.service)).toEqual([
    "orders",
    "orders",
    "orders",
    "web",
  ]);
  for (const host of ["orders:9090", "orders", "cart:8080"])
    expect(matchRoute(table, host, "/")).toBeUndefined();
});

test.each([
  ["orders:8080", "shop.example.com", "orders"],
  ["orders:8080", "web.weir", "orders"],
  ["127.0.0.1:9000", "localhost:9000", "cart"],
  ["127.0.0.1:9000", "evil.example.com:9000", undefined],
  ["orders.weir:80", "orders:9090", "orders"],
  ["orders.weir:80", "web.weir", "web"],
])(
  "on a connection opened for %s, a request with the Host header %s is routed to %s",
  (via, host, service) => {
    const table = routeTable("shop", [], [], read("orders:8080", "cart=127.0.0.1:9000").upstreams);
    expect(matchViaConnection(table, via, host, "/")?.service).toBe(service);
  },
);

test("an upstream's address does not change when other upstreams are added", () => {
  const [alone] = placed(["orders:8080"]);
  expect(alone?.listen).toBe("127.174.13.232:8080");
  expect(placed(["cart:80", "orders:8080"])[1]).toEqual(alone);
  expect(placed(["orders:8080"], { salt: "b" })[0]?.address).not.toBe(alone?.address);
});

test.each([
  { why: "the program has that port", more: { ownPorts: [8080] } },
  { why: "it cannot be bound", more: { refusals: new Map([["127.174.13.232:8080", "in use"]]) } },
  {
    why: "injection has said so",
    more: { hosts: new Map([["orders", proxyOnlyAddress("orders")]]) },
  },
])("an upstream's host name gets no listeners at all when $why", ({ more }) => {
  const all = placed(["orders:8080", "orders:9090", "db:5432"], more);
  expect(all.map(({ listen }) => listen !== undefined)).toEqual([false, false, true]);
  expect([...namesByAddress(all).keys()].map((address) => address.slice(0, 4))).toEqual([
    "239.",
    "127.",
  ]);
});

test("with traffic capture, an upstream gets a listener even on a port that the application uses", () => {
  const [one, other] = placed(["orders:8080", "orders:80"], { ownPorts: [8080], isCaptured: true });
  expect(one?.address).toBe(other?.address);
  expect(one?.listen).toMatch(/^127\..*:15004$/);
  expect(other?.listen).not.toBe(one?.listen);
});

test("an upstream uses its loopback address from the hosts file, unless that is the machine's own address", () => {
  const hosts = new Map([
    ["db", "127.1.0.1"],
    ["cache", "127.0.0.1"],
  ]);
  const [db, cache] = placed(["db:5432", "cache:6379"], { hosts });
  expect(db?.listen).toBe("127.1.0.1:5432");
  expect(cache?.address).not.toBe("127.0.0.1");
});
