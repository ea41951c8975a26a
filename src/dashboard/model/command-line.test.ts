import { expect, test } from "vitest";
import { cliCommandFor } from "./command-line.ts";

const orders = { namespace: "default", service: "orders", instance: "a-1", registration: "r" };

test("a command shown in the dashboard omits the default namespace and the default server", () => {
  expect(cliCommandFor({ verb: "drain", ...orders }, "127.0.0.1:7400")).toBe(
    "weir drain orders a-1",
  );
  const elsewhere = { ...orders, namespace: "shop" };
  expect(cliCommandFor({ verb: "evict", ...elsewhere }, "10.0.0.7:7400")).toBe(
    "weir evict shop/orders a-1 --server 10.0.0.7:7400",
  );
  const { namespace, service } = orders;
  expect(cliCommandFor({ verb: "policy", namespace, service, balancing: "" }, "")).toBe(
    "weir policy delete orders",
  );
});

test("a command quotes names that contain shell metacharacters", () => {
  const drained = (instance: string) => cliCommandFor({ verb: "drain", ...orders, instance }, "");
  expect(drained("$(reboot) `x` ; y")).toBe("weir drain orders '$(reboot) `x` ; y'");
  expect(drained("it's")).toBe(`weir drain orders 'it'\\''s'`);
  expect(drained("")).toBe("weir drain orders ''");
});

test("the command for a policy change pipes the policy as JSON", () => {
  const { namespace, service } = orders;
  const balancing = "adaptive?session=cookie:cart";
  expect(cliCommandFor({ verb: "policy", namespace, service, balancing }, "")).toBe(
    `echo '{"namespace":"default","service":"orders","balancing":"${balancing}"}' | weir policy apply -f /dev/stdin`,
  );
});
