import { readFileSync } from "node:fs";
import { createFileRegistry, type DescMessage, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { loadSync, type MessageTypeDefinition } from "@grpc/proto-loader";
import { describe, expect, test } from "vitest";
import { encodeUpdate, updateFromWire } from "../../src/discovery/wire/update.ts";
import * as replication from "../../src/gen/weir/replication/v1/replication.ts";
import * as admin from "../../src/gen/weir/v1/admin.ts";
import * as backup from "../../src/gen/weir/v1/backup.ts";
import * as discovery from "../../src/gen/weir/v1/discovery.ts";
import * as gateway from "../../src/gen/weir/v1/gateway.ts";
import * as identity from "../../src/gen/weir/v1/identity.ts";
import * as maintenance from "../../src/gen/weir/v1/maintenance.ts";
import * as peer from "../../src/gen/weir/v1/peer.ts";
import * as policy from "../../src/gen/weir/v1/policy.ts";
import * as region from "../../src/gen/weir/v1/region.ts";
import * as regionLink from "../../src/gen/weir/v1/region_link.ts";
import * as registry from "../../src/gen/weir/v1/registry.ts";
import * as resource from "../../src/gen/weir/v1/resource.ts";
import * as rights from "../../src/gen/weir/v1/rights.ts";
import * as route from "../../src/gen/weir/v1/route.ts";
import * as status from "../../src/gen/weir/v1/status.ts";
import * as tap from "../../src/gen/weir/v1/tap.ts";
import * as traffic from "../../src/gen/weir/v1/traffic.ts";
import * as types from "../../src/gen/weir/v1/types.ts";
import * as weight from "../../src/gen/weir/v1/weight.ts";
import { toRegisterResponse } from "../../src/registry/wire/registration.ts";
import { anEndpoint, aRemoval, aSnapshot } from "../support/client/endpoint-updates.ts";
import { buildFilledMessage, oneofChoiceCount } from "../support/control-plane/filled-messages.ts";
import { repositoryFile } from "../support/docs/text-fences.ts";
import { anInstanceRecord } from "../support/registry/instance-record.ts";

/**
 * Round-trips every wire message between two protobuf implementations: the code in src/gen, and protobufjs, which reads
 * the .proto files directly.
 */

interface Codec {
  encode(message: unknown): { finish(): Uint8Array };
  decode(bytes: Uint8Array): unknown;
}

const OURS: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  "weir.v1": {
    ...admin,
    ...discovery,
    ...gateway,
    ...maintenance,
    ...peer,
    ...policy,
    ...region,
    ...regionLink,
    ...registry,
    ...traffic,
    ...types,
    ...backup,
    ...resource,
    ...identity,
    ...rights,
    ...route,
    ...status,
    ...tap,
    ...weight,
  },
  "weir.replication.v1": replication,
};

const THEIRS = loadSync(
  [
    "weir/v1/admin.proto",
    "weir/v1/policy.proto",
    "weir/v1/backup.proto",
    "weir/v1/resource.proto",
    "weir/v1/identity.proto",
    "weir/v1/rights.proto",
    "weir/v1/route.proto",
    "weir/v1/gateway.proto",
    "weir/v1/maintenance.proto",
    "weir/v1/peer.proto",
    "weir/v1/region.proto",
    "weir/v1/region_link.proto",
    "weir/v1/status.proto",
    "weir/v1/tap.proto",
    "weir/v1/weight.proto",
    "weir/replication/v1/replication.proto",
  ],
  { includeDirs: [repositoryFile("proto")], longs: String, enums: String },
);

const described = createFileRegistry(
  fromBinary(FileDescriptorSetSchema, readFileSync(repositoryFile("src/gen/weir.binpb"))),
);

const MESSAGES = [...described].filter(
  (type): type is DescMessage => type.kind === "message" && type.typeName.startsWith("weir."),
);

test("the tests cover the messages of every proto package", () => {
  expect(new Set(MESSAGES.map(({ file }) => file.proto.package))).toEqual(
    new Set(Object.keys(OURS)),
  );
});

describe.each(MESSAGES.map((type) => ({ type, name: type.typeName })))(
  "$name",
  ({ type, name }) => {
    const ours = OURS[type.file.proto.package]?.[type.name] as Codec;
    const theirs = THEIRS[name] as MessageTypeDefinition<object, object>;
    const filled = Array.from({ length: oneofChoiceCount(type) }, (_, choice) =>
      buildFilledMessage(type, choice),
    );

    test("the generated code decodes a message that protobufjs encoded", () => {
      for (const message of filled) {
        expect(ours.decode(theirs.serialize(message.theirs))).toEqual(message.ours);
      }
    });

    test("protobufjs decodes a message that the generated code encoded", () => {
      for (const message of filled) {
        const bytes = Buffer.from(ours.encode(message.ours).finish());
        expect(theirs.deserialize(bytes)).toEqual(message.theirs);
      }
    });
  },
);

/** `src/shared/wire` encodes these high-volume messages without the generated code. */
describe("custom message encoders", () => {
  /** Decodes and re-encodes a message with protobufjs, which drops any field that it does not understand. */
  function throughOthers(name: string, bytes: Uint8Array): Buffer {
    const theirs = THEIRS[name] as MessageTypeDefinition<object, object>;
    return theirs.serialize(theirs.deserialize(Buffer.from(bytes)));
  }

  test("a Watch update survives a round trip through protobufjs", () => {
    const upserts = [anEndpoint("a", { state: "draining", revision: 3 }), anEndpoint("b")].map(
      (one, i) => ({ ...one, firstRegistered: i + 1 }),
    );
    const positions = [{ replicaId: "r1", epoch: 7, sequence: 2 ** 40 }];
    const update = aSnapshot(upserts, { removals: [aRemoval("c", "evicted")], positions });
    const bytes = throughOthers("weir.v1.WatchResponse", encodeUpdate(update));
    const { message } = discovery.WatchResponse.decode(bytes);
    expect(message?.$case === "update" && updateFromWire(message.value)).toEqual(update);
  });

  test("a registration response survives a round trip through protobufjs", () => {
    const record = anInstanceRecord("r1", 2 ** 40);
    const bytes = Buffer.from(
      registry.RegisterResponse.encode(toRegisterResponse(record)).finish(),
    );
    const again = throughOthers("weir.v1.RegisterResponse", bytes);
    const { RegisterResponse } = registry;
    expect(RegisterResponse.decode(again)).toEqual(RegisterResponse.decode(bytes));
    expect(RegisterResponse.decode(again)).toMatchObject({
      registrationId: "r1",
      generation: 2n ** 40n,
    });
  });
});
