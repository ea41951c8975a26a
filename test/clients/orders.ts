import type { ControlPlaneApi } from "../../src/api/control-plane-api.ts";
import type { LeaseIdentifier } from "../../src/client/attach-source.ts";
import { connectApi } from "../../src/client/grpc/api-client.ts";
import { NO_METADATA } from "../../src/shared/core/instance.ts";
import type { RegistrationId } from "../../src/shared/core/names.ts";
import type { Stage } from "../e2e/harness/stage.ts";
import { freePort } from "../support/harness/free-port.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import { anInstance } from "../support/registry/builders.ts";

/** A generous timeout, because Spring needs ten seconds to start on a busy machine. */
const WITHIN_MS = 60_000;

/** The port of every `orders` instance. It is fixed because DNS address lookups return no port. */
export const ORDERS_PORT = 5000;

/** @param flags the server flags that enable the API that the client uses */
export async function startServerWithApi(
  stage: Stage,
  flags: readonly string[],
): Promise<ControlPlaneApi> {
  const [listen, admin] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const own = ["--listen", listen, "--admin", admin, "--settle-after", "0s"];
  stage.weir("server", ["server", ...own, ...flags]);
  const api = connectApi(listen);
  stage.onClose(async () => api.close());
  await waitUntil("the server answers", async () => (await api.admin.getStatus({})).isSettled);
  return api;
}

/**
 * Registers, replaces and drains an instance of `orders`, and checks that the client sees each change.
 * @param seen returns the addresses of `orders` that the client has discovered
 */
export async function expectClientSeesChanges(
  stage: Stage,
  api: ControlPlaneApi,
  seen: () => Promise<readonly string[]> | readonly string[],
): Promise<void> {
  const [a, b, c] = ["127.0.0.1", "127.0.0.2", "127.0.0.3"] as const;
  await registerOrdersInstance(api, a);
  await waitForStringList("the client's addresses", [`${a}:${ORDERS_PORT}`], seen);
  stage.note("it found an instance");
  // Keep the instance count unchanged, because some clients detect changes only by counting.
  await registerOrdersInstance(api, b);
  await api.registry.deregister({ lease: ordersLeaseOf(a) });
  await waitForStringList(
    "the client's addresses after a replacement",
    [`${b}:${ORDERS_PORT}`],
    seen,
  );
  await registerOrdersInstance(api, c);
  await api.registry.drain({ lease: ordersLeaseOf(b), deadlineMs: 0 });
  await waitForStringList("the client's addresses after a drain", [`${c}:${ORDERS_PORT}`], seen);
  stage.note("it saw the changes");
}

/** @param value the instance's IP address, and its id */
export async function registerOrdersInstance(
  api: ControlPlaneApi,
  value: string,
  metadata = NO_METADATA,
): Promise<void> {
  const ports = [{ name: "http", port: ORDERS_PORT, protocol: "http1" as const }];
  const registrationId = `${value}-process` as RegistrationId;
  const about = { id: value, address: { kind: "ip", value }, ports, registrationId } as const;
  const instance = anInstance({ ...about, metadata, leaseMs: 300_000 });
  await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
}

export function ordersLeaseOf(instanceId: string): LeaseIdentifier {
  return { namespace: "default", service: "orders", instanceId, registrationId: "" };
}

export async function waitForStringList(
  what: string,
  expected: readonly string[],
  find: () => Promise<readonly string[]> | readonly string[],
): Promise<void> {
  let found = "none";
  const isFound = async () => {
    found = JSON.stringify(await find());
    return found === JSON.stringify(expected);
  };
  await waitUntil(what, isFound, { timeoutMs: WITHIN_MS }).catch((cause: unknown) => {
    throw new Error(`${what} should be ${JSON.stringify(expected)}, and are ${found}`, { cause });
  });
}
