import { compileHeaderChanges } from "../../routing/core/message-changes.ts";
import { errorMessage } from "../../shared/core/mesh-error.ts";
import { BodyBuffer, type BodyBufferOptions, type Reception } from "../buffering/body-buffer.ts";
import { BodySpool, type SpoolUsage } from "../buffering/body-spool.ts";
import { DEFAULT_BUFFER, type Patience, patienceFor } from "../core/default-buffering.ts";
import type { DirectResponse, ReasonFlag } from "../exchange.ts";
import type {
  FilterContext,
  FilterFactory,
  FilterRuntime,
  FilterVerdict,
  RouteFilter,
} from "./filter.ts";

const DEFAULTS = { memory: 64 * 2 ** 10, disk: 2 ** 30 };

/** Bounds the open files, and leaves three quarters of the requests in flight to other traffic. */
const MAX_BODIES = 2_500;

/** A full disk fails every upload, and would flood the log. */
const LOG_EVERY_MS = 10_000;

/** The expectation has been met, and trailers are dropped. Source: nginx. */
const AS_ONE_MESSAGE = {
  host: undefined,
  request: compileHeaderChanges({ remove: ["expect", "trailer"] }),
  response: undefined,
};

/** All rules of a process share its room, which also outlasts a change of the Route. */
const USAGE = new WeakMap<FilterRuntime, SpoolUsage & { loggedAtMs: number }>();

/** Holds a request back until its body is complete. The default buffer of a gateway streams what it cannot hold. */
export const open: FilterFactory<"bufferBody"> = ({ spec, rule }, runtime) => {
  const { clock, log, deps } = runtime;
  const { memory = DEFAULTS.memory, disk = DEFAULTS.disk } = typeof spec === "object" ? spec : {};
  const isDefault = spec === DEFAULT_BUFFER;
  const maxBytes = isDefault ? Number.POSITIVE_INFINITY : Math.max(memory, disk);
  const usage = USAGE.get(runtime) ?? {
    bodies: 0,
    memoryBytes: 0,
    diskBytes: 0,
    loggedAtMs: Number.NEGATIVE_INFINITY,
  };
  USAGE.set(runtime, usage);
  const responses = responsesOf(rule, maxBytes);
  const diskFailed: BodyBufferOptions["diskFailed"] = (cause) => {
    if (clock.nowMs() - usage.loggedAtMs < LOG_EVERY_MS) return;
    usage.loggedAtMs = clock.nowMs();
    const why =
      cause === "no-room"
        ? `other bodies take the room: ${usage.bodies} bodies, with ${usage.diskBytes} of ${disk} bytes on disk`
        : errorMessage(cause);
    log.warn({ rule, why }, "a request body cannot be buffered");
  };
  const hold = (filterContext: FilterContext, patience?: Patience): ReturnType<RouteFilter> => {
    const { exchange } = filterContext;
    if (usage.bodies >= MAX_BODIES && exchange.isUploaded !== true) {
      diskFailed("no-room");
      // A body with a length arrives whole even if it is streamed.
      return isDefault && exchange.header("content-length") !== ""
        ? undefined
        : responses["no-room"];
    }
    filterContext.change(AS_ONE_MESSAGE);
    return new Promise((resolve) => {
      const options: BodyBufferOptions = {
        clock,
        spool: new BodySpool({ memory, disk }, usage, deps.openBodyFile),
        patience,
        received: (reception) => resolve(responses[reception]),
        diskFailed,
      };
      exchange.bufferBody?.((target) => new BodyBuffer(target, options));
    });
  };
  return (filterContext) => {
    const { exchange } = filterContext;
    // A gRPC call may be a stream in both directions.
    if (exchange.traffic === "grpc") return undefined;
    if (!exchange.limitBody(maxBytes)) return responses["too-large"];
    if (exchange.needsBuffer !== true) return undefined;
    if (!isDefault) return hold(filterContext);
    const patience = patienceFor(exchange);
    return patience && hold(filterContext, patience);
  };
};

/** A request whose client has gone continues, and is counted as abandoned without being sent. */
function responsesOf(rule: string, maxBytes: number): Record<Reception, FilterVerdict> {
  const refusal = (status: number, reason: ReasonFlag, why: string): DirectResponse => ({
    status,
    reason,
    message: `${status}: ${why}.`,
    headers: status === 503 ? [["retry-after", "5"]] : [],
    by: `rule:${rule}`,
  });
  return {
    sending: undefined,
    "client-gone": undefined,
    invalid: refusal(400, "BR", "the request's body is malformed"),
    "too-large": refusal(
      413,
      "BR",
      `the body exceeds the maxBody of the rule ${rule}, or the ${maxBytes} bytes that its bufferBody allows`,
    ),
    "no-room": refusal(
      503,
      "UO",
      `the rule ${rule} has no room to buffer the body. Retry, or see the log of the proxy`,
    ),
    "too-slow": refusal(408, "DT", "the request's body did not arrive in time"),
  };
}
