import { status as Code, type ServiceDefinition } from "@grpc/grpc-js";
import type { AdmissionQueue } from "../../core/admission-queue.ts";
import { MeshError } from "../../core/mesh-error.ts";
import { toServiceError } from "../status.ts";
import type { CountFinishedCall } from "./finished-calls.ts";
import { SuspendedConnections } from "./suspended-connections.ts";
import { http2StreamOf } from "./unread-answers.ts";

/** Calls that bypass the queue. Delaying them would let leases and certificates expire, or hide the overload. */
const URGENT = /^\/grpc\.health\.|\/(Renew|RenewCertificates|CheckPeer|ExchangeTrust|GetStatus)$/;

const OVERLOADED = new MeshError(
  "OVERLOADED",
  "this replica is overloaded and did not process the call; retry later, or use another replica",
  { retryAfterMs: 1_000 },
);

type Handle = (
  call: { readonly cancelled: boolean },
  respond: (failure: unknown) => void,
  finished: CountFinishedCall,
) => void;

/** Makes the unary calls of one server wait until the queue admits them. Streams and urgent calls never wait. */
export function callAdmissionWrapper(
  queue: AdmissionQueue,
): (definition: ServiceDefinition, handlers: object) => object {
  const suspended = new SuspendedConnections(queue);
  return (definition, handlers) => {
    const entries = Object.entries(handlers as Record<string, Handle>).map(([name, handle]) => {
      const method = definition[name];
      const isUnary = method !== undefined && !method.requestStream && !method.responseStream;
      return [
        name,
        isUnary && !URGENT.test(method.path) ? admitted(handle, queue, suspended) : handle,
      ];
    });
    return Object.fromEntries(entries);
  };
}

function admitted(handle: Handle, queue: AdmissionQueue, suspended: SuspendedConnections): Handle {
  const failure = toServiceError(OVERLOADED);
  return (call, respond, finished) => {
    if (queue.tryStart()) return handle(call, respond, finished);
    const session = http2StreamOf(call)?.session;
    if (session) suspended.count(session, 1);
    queue.enqueue({
      start() {
        if (session) suspended.count(session, -1);
        const { cancelled } = call;
        if (cancelled) finished(Code.CANCELLED);
        else handle(call, respond, finished);
        return !cancelled;
      },
      reject() {
        if (session) suspended.count(session, -1);
        finished(call.cancelled ? Code.CANCELLED : failure.code);
        if (!call.cancelled) respond(failure);
      },
    });
  };
}
