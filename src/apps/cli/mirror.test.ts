import { beforeEach, expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";
import { EXIT } from "./exit-code.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
  cli.configured = {
    settings: [],
    start: async () => ({ lines: [], stop: async () => undefined, ended: Promise.resolve(0) }),
  };
});

test("`weir mirror` parses SERVICE=FOLDER arguments into pairs", async () => {
  const pairs = "orders=shop/ team/carts=/a/b";
  expect(await cli.run(`mirror etcd --to http://a:2379,b:2379 ${pairs}`)).toBe(EXIT.ok);
  expect(cli.mirrored).toMatchObject({
    servers: ["127.0.0.1:7400"],
    store: { kind: "etcd", servers: ["a:2379", "b:2379"], tls: { ca: undefined } },
    pairs: [
      { namespace: "default", service: "orders", path: "shop" },
      { namespace: "team", service: "carts", path: "/a/b" },
    ],
    direction: "both",
    isRemoval: false,
  });
});

test("`weir mirror` trusts the system CAs for https, unless --to-ca is given", async () => {
  await cli.run("mirror etcd --to https://a:2379 orders=shop");
  expect(cli.mirrored?.store.tls.ca).toBe("system");
  await cli.run("mirror etcd --to https://a:2379 --to-ca ca.pem orders=shop");
  expect(cli.mirrored?.store.tls.ca).toBe("ca.pem");
});

test("`weir mirror` tells a given format from the default, and reads --client-cache", async () => {
  await cli.run("mirror zookeeper orders=/shop");
  expect(cli.mirrored).toMatchObject({ isFormatGiven: false, clientCacheMs: undefined });
  await cli.run("mirror etcd --format kratos --client-cache 5s orders=shop");
  expect(cli.mirrored).toMatchObject({
    format: { name: "kratos" },
    isFormatGiven: true,
    clientCacheMs: 5_000,
  });
});

test.each([
  ["mirror etcd --client-cache 5 orders=shop", "with its unit"],
  ["mirror etcd orders", "write SERVICE=FOLDER"],
  ["mirror etcd orders=/", "write SERVICE=FOLDER"],
  ["mirror etcd Orders=shop", "use a-z, 0-9 and -"],
  ["mirror zookeeper orders=services", "begins with /"],
  ["mirror etcd --to-user root orders=shop", "--to-password-file"],
  ["mirror etcd --to nowhere orders=shop", "HOST:PORT"],
])("`weir %s` fails with a message that contains %s", async (line, why) => {
  expect(await cli.run(line)).not.toBe(EXIT.ok);
  expect(cli.said).toContain(why);
  expect(cli.mirrored).toBeUndefined();
});
