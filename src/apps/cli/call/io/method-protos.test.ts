import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type JsonValue, toBinary, toJson } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { loadProtoDescriptors } from "./method-protos.ts";
import { MethodRegistry } from "./method-registry.ts";

const ORDERS = `
syntax = "proto3";
package shop.orders.v1;
import "google/protobuf/any.proto";
import "google/protobuf/duration.proto";
import "google/protobuf/wrappers.proto";
import "shop/money/v1/money.proto";
service Orders { rpc Find(Query) returns (stream Answer); }
service Other { rpc Find(Query) returns (Answer); rpc Drop(Answer) returns (Answer); }
message Query {
  message Order { string id = 1; }
  map<string, Order> order = 1;
  Order first_order = 2;
  map<string, shop.money.v1.Amount> amounts = 3;
  repeated State states = 4;
  google.protobuf.Duration within = 5;
  google.protobuf.BoolValue is_paid = 6;
  optional uint32 limit = 7;
  oneof by { string name = 8; fixed64 number = 9; }
  google.protobuf.Any extra = 10;
  Query other = 11;
}
message Answer { money.v1.Amount total = 1; }
enum State { STATE_UNSPECIFIED = 0; STATE_OPEN = 1; }
`;

const MONEY = `
syntax = "proto3";
package shop.money.v1;
message Amount { int64 cents = 1; bytes proof = 2; }
`;

async function registryOfFiles(): Promise<MethodRegistry> {
  const folder = scratchFolder();
  const path = join(folder, "shop/orders/v1/orders.proto");
  mkdirSync(join(folder, "shop/orders/v1"), { recursive: true });
  mkdirSync(join(folder, "shop/money/v1"), { recursive: true });
  writeFileSync(path, ORDERS);
  writeFileSync(join(folder, "shop/money/v1/money.proto"), MONEY);
  return new MethodRegistry(await loadProtoDescriptors([path]));
}

test("every kind of proto field survives a JSON round trip", async () => {
  const registry = await registryOfFiles();
  const method = registry.method("Orders/Find");
  const json: JsonValue = {
    order: { a: { id: "1" } },
    firstOrder: { id: "2" },
    amounts: { b: { cents: "9007199254740993", proof: "AAE=" } },
    states: ["STATE_OPEN"],
    within: "1.500s",
    isPaid: true,
    limit: 0,
    number: "7",
    extra: { "@type": "type.googleapis.com/shop.money.v1.Amount", cents: "1" },
    other: { name: "x" },
  };
  const message = registry.request(method, JSON.stringify(json));
  expect(toJson(method.input, message, { registry: registry.types })).toEqual(json);
  // The first bytes encode the map `order` = {"a": {id: "1"}}: field 1, with a length of 8 bytes.
  const bytes = toBinary(method.input, message);
  expect([...bytes.subarray(0, 10)]).toEqual([10, 8, 10, 1, 97, 18, 3, 10, 1, 49]);
});

test.each([
  { name: "Drop", says: "shop.orders.v1.Other/Drop" },
  { name: "Orders.Find", says: "shop.orders.v1.Orders/Find" },
  { name: "shop.orders.v1.Other/Find", says: "shop.orders.v1.Other/Find" },
])("the method name $name resolves to the gRPC method $says", async ({ name, says }) => {
  const { parent, name: found } = (await registryOfFiles()).method(name);
  expect(`${parent.typeName}/${found}`).toBe(says);
});

test.each([
  { name: "Find", says: /several methods are called Find; .*Orders\/Find, .*Other\/Find$/ },
  { name: "Lose", says: /no method Lose; .*Orders\/Find, .*Other\/Find, .*Other\/Drop$/ },
])(
  "the error for the ambiguous or unknown method name $name lists the candidate methods",
  async ({ name, says }) => {
    const registry = await registryOfFiles();
    expect(() => registry.method(name)).toThrow(says);
  },
);

test.each([
  {
    json: '{"firstOrder": {"idd": "1"}}',
    says: /Query.Order .*"idd" is unknown; its fields are id$/,
  },
  { json: '{"limit": -1}', says: /Query.limit .*-1 out of range/ },
  { json: "{", says: /Query from JSON/ },
])(
  "`weir call` rejects the request $json with an error that names the problem",
  async ({ json, says }) => {
    const registry = await registryOfFiles();
    expect(() => registry.request(registry.method("Drop"), "{}")).not.toThrow();
    expect(() => registry.request(registry.method("Orders/Find"), json)).toThrow(says);
  },
);

test("the error for a missing or invalid proto file names the file", async () => {
  const folder = scratchFolder();
  const path = join(folder, "bad.proto");
  await expect(loadProtoDescriptors([path])).rejects.toThrow(/cannot use .*bad\.proto/);
  writeFileSync(path, "hello");
  await expect(loadProtoDescriptors([path])).rejects.toThrow(/cannot use .*bad\.proto.*hello/);
});
