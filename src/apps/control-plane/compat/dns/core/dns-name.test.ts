import { isIP } from "node:net";
import { describe, expect, test } from "vitest";
import { instanceDnsName, parseDnsName } from "./dns-name.ts";

const read = (text: string) => parseDnsName(text, (ip) => isIP(ip) !== 0);

test.each([
  ["orders.weir", "default/orders", ""],
  ["ORDERS.Weir", "default/orders", ""],
  ["orders.shop.weir", "shop/orders", ""],
  ["_orders._tcp.weir", "default/orders", ""],
  ["_orders._tcp.shop.weir", "shop/orders", ""],
  ["orders.service.consul", "default/orders", ""],
  ["orders.service.dc1.consul", "default/orders", ""],
  ["orders.service.dc1.dc.consul", "default/orders", ""],
  ["v2.orders.service.consul", "default/orders", "v2"],
  ["v1.2.Orders.service.dc1.consul", "default/orders", "v1.2"],
  ["_orders._tcp.service.consul", "default/orders", ""],
  ["_orders._V2.service.dc1.consul", "default/orders", "v2"],
  ["User_Service.service.consul", "default/user-service", ""],
  ["_user_service._tcp.service.consul", "default/user-service", ""],
  ["service.service.consul", "default/service", ""],
])("the DNS name %s is parsed as the service %s with the tag '%s'", (text, service, tag) => {
  expect(read(text)).toMatchObject({ kind: "service", service, tag });
});

test.each([
  "a.b.c.weir",
  "-.weir",
  "a_b.weir",
  "_orders.weir",
  ".weir",
  "_orders._tcp.a.b.weir",
  "service.consul",
  "orders.consul",
  "orders.service.dc1.x.consul",
  "orders.node.consul",
  "x.8080.addr.weir",
])("the DNS name %s matches no known name format", (text) => {
  expect(read(text)).toMatchObject({ kind: "unknown" });
});

test.each(["weir", "consul"])("the DNS name %s is parsed as a zone", (zone) => {
  expect(read(zone)).toEqual({ kind: "zone", zone });
});

test.each([".", "", "example.com", "weir.example.com", "1.0.0.127.in-addr.arpa"])(
  "'%s' is outside Weir's DNS zones",
  (text) => {
    expect(read(text)).toBeUndefined();
  },
);

describe("instance DNS names", () => {
  test.each([
    ["10.0.0.7", "10.0.0.7.8080.addr.weir", "10.0.0.7"],
    ["fe80::1", "fe80--1.8080.addr.weir", "fe80::1"],
    ["::1", "0--1.8080.addr.weir", "0::1"],
    ["2001:db8::", "2001-db8--0.8080.addr.weir", "2001:db8::0"],
    ["::ffff:10.0.0.7", "0--ffff-10.0.0.7.8080.addr.weir", "0::ffff:10.0.0.7"],
  ])(
    "the address %s is encoded in the DNS name %s, and can be parsed from that name",
    (ip, name, read_) => {
      expect(instanceDnsName(ip, 8080, "weir")).toBe(name);
      expect(read(name)).toEqual({ kind: "address", zone: "weir", ip: read_ });
    },
  );
});
