import { MOMENT_MS } from "../../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { INSTANT_MS } from "./attempt-result.ts";
import { PATIENCE_MS } from "./tally.ts";

type Service = Record<"loads" | "retired", Iterable<EndpointLoad>> & { readonly openCount: number };

/** With this share exempt, a hanging service uses at most two thirds of a process's capacity. */
const MAX_EXEMPT_SHARE = 0.5;

/**
 * Keeps the requests at a hung endpoint from using up their service's share of the in-flight limit. The exemption grows with
 * the silence, so a few new requests keep testing the endpoint. It is complete at the ejection, so other endpoints get room.
 */
export class StalledRequests {
  #count = 0;
  #countedAtMs = Number.NEGATIVE_INFINITY;

  /** Returns how many of the service's open requests do not count towards its share. */
  exemptCount(service: Service, nowMs: number): number {
    // Summing over all endpoints is too expensive for every rejected request.
    if (nowMs - this.#countedAtMs >= INSTANT_MS) {
      this.#countedAtMs = nowMs;
      this.#count = 0;
      for (const load of [...service.loads, ...service.retired])
        this.#count += load.inFlight * stalledShare(load, nowMs);
    }
    return Math.floor(MAX_EXEMPT_SHARE * Math.min(this.#count, service.openCount));
  }
}

function stalledShare(load: EndpointLoad, nowMs: number): number {
  const silentMs = nowMs - Math.max(load.askedAtMs, load.answeredAtMs) - MOMENT_MS;
  if (silentMs <= 0) return 0;
  if (load.health.state === "failed" || load.endpoint.state === "unhealthy") return 1;
  return Math.min(1, silentMs / (2 * PATIENCE_MS));
}
