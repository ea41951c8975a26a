/** Harmless conditions of an HTTP or gRPC application. */
import { setTimeout as delay } from "node:timers/promises";
import type { Random } from "../../../../src/shared/core/random.ts";
import {
  FaultableInstance,
  type InstanceRequest,
  type InstanceStatus,
} from "../../../support/proxy/faultable-instance.ts";
import {
  createProxySender,
  type SendRequest,
  type SentRequest,
} from "../../../support/proxy/request-senders.ts";
import { between, type HarmlessCondition, PATIENCE_MS, sendVolley } from "./condition.ts";

const READ: SentRequest = { method: "GET", path: "/shop.Shop/Read" };
const WRITE: SentRequest = { method: "POST", path: "/shop.Shop/Write" };
const BROKEN: SentRequest = { method: "GET", path: "/shop.Shop/Broken" };
const REPORT: SentRequest = { method: "GET", path: "/shop.Shop/Report" };
const POLL: SentRequest = { method: "GET", path: "/shop.Shop/Poll" };
const BROKEN_CUSTOMER = "Bearer broken";

/** Longer than the silence after which Weir leaves a primary that serves nothing else. */
const REPORT_MS = 10_000;

const CALLERS: HarmlessCondition["callers"] = [
  ["agent-http1", "http1"],
  ["library", "grpc"],
  ["mtls", "http1"],
  ["agent-grpc", "grpc"],
  ["workers", "http1"],
  ["library", "http1"],
  ["mtls", "grpc"],
  ["gateway", "http1"],
];

type Role = "primary" | "backup";

/** The behaviour of the application's two instances. */
class Shop {
  readonly #readOnlyStatus: InstanceStatus;
  #failing: readonly Role[] = [];
  #pause: Promise<void> | undefined;

  constructor(readOnlyStatus: InstanceStatus) {
    this.#readOnlyStatus = readOnlyStatus;
  }

  async statusFor(role: Role, { path, authorization }: InstanceRequest): Promise<InstanceStatus> {
    if (role === "primary") await this.#pause;
    if (path === POLL.path) return new Promise(() => undefined);
    if (path === REPORT.path) await delay(REPORT_MS);
    if (path === BROKEN.path || authorization === BROKEN_CUSTOMER || this.#failing.includes(role))
      return 500;
    return role === "backup" && path === WRITE.path ? this.#readOnlyStatus : 200;
  }

  async fail(roles: readonly Role[], durationMs: number): Promise<void> {
    this.#failing = roles;
    await delay(durationMs);
    this.#failing = [];
  }

  pausePrimary(durationMs: number): Promise<void> {
    this.#pause = delay(durationMs);
    return this.#pause;
  }
}

/** Alternates between writes and reads. */
export function writesAndReads(send: SendRequest): SendRequest {
  let count = 0;
  return (patienceMs) => send(patienceMs, count++ % 2 === 0 ? WRITE : READ);
}

type Disturbance = (parts: { shop: Shop; send: SendRequest; random: Random }) => Promise<unknown>;

function condition(
  name: string,
  disturb: Disturbance,
  more: Partial<HarmlessCondition> = {},
): HarmlessCondition {
  return {
    name,
    callers: CALLERS,
    patienceMs: PATIENCE_MS.patient,
    ...more,
    async start({ service, protocol, random }) {
      const shop = new Shop(random() < 0.5 ? 403 : 500);
      const start = (role: Role) =>
        FaultableInstance.start({
          service,
          protocol,
          name: role,
          role,
          statusFor: (request) => shop.statusFor(role, request),
        });
      const instances = await Promise.all([start("primary"), start("backup")]);
      return {
        instances,
        baseline: writesAndReads(createProxySender(protocol, instances[0].port, service)),
        loadThrough: ({ send }) => writesAndReads(send),
        disturb: ({ send }) => disturb({ shop, send, random }),
      };
    },
  };
}

function volleyOf(request: SentRequest, patienceMs: number = PATIENCE_MS.patient): Disturbance {
  return ({ send, random }) => sendVolley(random, () => send(patienceMs, request));
}

/** Repeats a disturbance for long enough that its errors would count as lasting, if nothing succeeded in between. */
function repeated(disturb: Disturbance): Disturbance {
  return async (parts) => {
    for (let i = 0; i < 5; i++) await Promise.all([disturb(parts), delay(1_200)]);
  };
}

const SMALL = { isInSmallRun: true };

export const SHOP_CONDITIONS: readonly HarmlessCondition[] = [
  condition("a broken path", repeated(volleyOf(BROKEN)), SMALL),
  condition(
    "a broken customer",
    repeated(volleyOf({ ...WRITE, headers: { authorization: BROKEN_CUSTOMER } })),
    SMALL,
  ),
  condition("abandoned long polls", volleyOf(POLL, 3_000), SMALL),
  condition("slow reports", volleyOf(REPORT)),
  condition("a burst of errors", (parts) =>
    Promise.all([
      parts.shop.fail(["primary"], between(parts.random, 300, 900)),
      volleyOf(WRITE)(parts),
    ]),
  ),
  condition("a shared dependency is down", ({ shop, random }) =>
    shop.fail(["primary", "backup"], between(random, 3_000, 10_000)),
  ),
  condition("a pause", ({ shop, random }) => shop.pausePrimary(between(random, 3_000, 5_000)), {
    patienceMs: PATIENCE_MS.impatient,
  }),
];
