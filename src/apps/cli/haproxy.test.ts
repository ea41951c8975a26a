import { expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";

const settingsOf = (cli: FakeCli) => JSON.parse(String(cli.started[0]?.flags["settings"]));

test("`weir haproxy` uses a service's name as the default HAProxy backend name", async () => {
  const cli = new FakeCli();
  const sockets = "--socket /run/haproxy/admin.sock --socket 127.0.0.1:9999";
  const server = "--server a:7400,b:7400";
  await cli.run(`haproxy ${server} ${sockets} orders shop/cart=carts --server-options check`);
  expect(settingsOf(cli)).toMatchObject({
    controlPlane: ["a:7400", "b:7400"],
    sockets: ["/run/haproxy/admin.sock", "127.0.0.1:9999"],
    backends: [
      { namespace: "default", service: "orders", backend: "orders" },
      { namespace: "shop", service: "cart", backend: "carts" },
    ],
    serverOptions: "check",
  });
});

test.each([
  { args: "orders", says: "--socket" },
  { args: "--socket admin.sock orders", says: "HOST:PORT" },
  { args: "--socket /a Orders", says: "SERVICE=BACKEND" },
  { args: "--socket /a orders=x;y", says: "SERVICE=BACKEND" },
  { args: "--socket /a orders cart=orders", says: "one service only" },
  { args: "--socket /a orders --server-options check;quit", says: "one server" },
])("`weir haproxy $args` is rejected with a reason", async ({ args, says }) => {
  const cli = new FakeCli();
  expect(await cli.run(`haproxy ${args}`)).toBe(2);
  expect(cli.said).toContain(says);
  expect(cli.started).toEqual([]);
});
