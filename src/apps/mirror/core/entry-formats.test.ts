import { expect, test } from "vitest";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import { ENTRY_FORMATS, type EntryFormatName } from "./entry-formats.ts";

/** Values that real clients wrote: etcd's client 3.6, Curator 5.9, and a serverset as Finagle documents it. */
test.each<{ format: EntryFormatName; value: string; read: unknown }>([
  {
    format: "grpc-go",
    value: '{"Op":0,"Addr":"127.0.0.1:5000","Metadata":{"zone":"z1","tags":["a"],"weight":7}}',
    read: { host: "127.0.0.1", port: 5_000, zone: "z1", weight: "7" },
  },
  { format: "grpc-go", value: '{"Addr":"[::1]:80"}', read: { host: "::1", port: 80 } },
  { format: "grpc-go", value: "127.0.0.1:5000", read: undefined },
  { format: "grpc-go", value: '{"Addr":"127.0.0.1:99999"}', read: undefined },
  { format: "grpc-go", value: '{"Addr":{}}', read: undefined },
  {
    format: "curator",
    value:
      '{"name":"shop","id":"9f","address":"10.0.0.7","port":8080,"sslPort":null,"payload":{"@class":"a.B","zone":"z1"},"registrationTimeUTC":1,"serviceType":"DYNAMIC","uriSpec":null}',
    read: { host: "10.0.0.7", port: 8_080, zone: "z1" },
  },
  {
    format: "curator",
    value: '{"address":"a.local","port":null,"sslPort":8443}',
    read: { host: "a.local", port: 8_443, isTls: true },
  },
  { format: "curator", value: "null", read: undefined },
  {
    format: "serverset",
    value:
      '{"serviceEndpoint":{"host":"10.0.0.7","port":80},"additionalEndpoints":{},"status":"ALIVE","shard":0}',
    read: { host: "10.0.0.7", port: 80 },
  },
  {
    format: "serverset",
    value: '{"serviceEndpoint":{"host":"10.0.0.7","port":80},"status":"DEAD"}',
    read: { host: "10.0.0.7", port: 80, isDown: true },
  },
  { format: "serverset", value: "[]", read: undefined },
  {
    format: "consul",
    value:
      '{"ID":"u1","Address":"10.0.0.7","Port":80,"Tags":["v1"],"Meta":{"a":"b"},"Name":"Users","IsCritical":true,"Checks":["ttl"]}',
    read: {
      host: "10.0.0.7",
      port: 80,
      isDown: true,
      checks: ["ttl"],
      a: "b",
      "consul-tags": "v1",
      "consul-id": "u1",
      "consul-name": "Users",
    },
  },
  {
    format: "eureka",
    value:
      '{"hostName":"no host","ipAddr":"10.0.0.7","status":"UP","port":{"$":80,"@enabled":"false"},"securePort":{"$":443,"@enabled":"true"},"metadata":{"zone":"z1"}}',
    read: {
      host: "10.0.0.7",
      port: 443,
      isTls: true,
      isDown: false,
      zone: "z1",
      "eureka.0": '{"hostName":"no host","ipAddr":"10.0.0.7"}',
    },
  },
])("the $format format parses $value", ({ format, value, read }) => {
  const instance = ENTRY_FORMATS[format].read(value);
  const { metadata, ...place } = instance ?? {};
  expect(instance && { ...place, ...Object.fromEntries(metadata ?? []) }).toEqual(read);
});

test.each(["consul", "eureka"] as const)(
  "the %s format restores registry-specific fields from Weir metadata",
  (name) => {
    const format = ENTRY_FORMATS[name];
    const metadata = new Map([
      ["a", "b"],
      ["consul-tags", "v1,eu"],
      ["eureka.0", '{"vipAddress":"order_service"}'],
    ]);
    const text = format.write({ host: "10.0.0.7", port: 80, metadata }, "weir:a", "ORDERS");
    const said = {
      consul: '"Tags":["v1","eu"],"Meta":{"a":"b"}',
      eureka: '"vipAddress":"order_service"',
    };
    expect(text).toContain(said[name]);
  },
);

test.each(Object.entries(ENTRY_FORMATS))(
  "the %s format parses the entries that it writes",
  (_name, format) => {
    for (const host of ["10.0.0.7", "::1", "db.local"]) {
      const place = { host, port: 5_432 };
      const instance = { ...place, metadata: NO_METADATA };
      expect(format.read(format.write(instance, "weir:a", "shop"))).toMatchObject(place);
    }
  },
);
