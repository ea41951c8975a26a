import {
  alarms,
  DURATIONS,
  FAILED,
  FAILURES,
  LATENCY,
  LINES,
  lines,
  marked,
  NONE_IS_BAD,
  ONLY_SERVICES,
  optional,
  orZero,
  quantile,
  REQUESTS,
  rateOf,
  SOME_IS_BAD,
  SOME_IS_ODD,
  services,
  share,
  stat,
  UNANSWERED,
} from "./panels.mjs";

export const MESH = {
  uid: "weir-mesh",
  title: "Weir: mesh",
  description:
    "All services: requests by outcome, response times, instances, rollouts. Needs the metrics of the replicas only.",
  panels: [
    stat(
      "Requests",
      "Requests to services, each counted once whatever its retries.",
      "reqps",
      orZero(rateOf(REQUESTS, "", "", ONLY_SERVICES)),
    ),
    stat(
      "Failed",
      "A server error or no response, after all retries.",
      "percentunit",
      orZero(share(FAILED, { only: ONLY_SERVICES })),
      FAILURES,
    ),
    stat(
      "Refused",
      "By the mesh: access rules, limits, overload, or a rule of a Route.",
      "percentunit",
      orZero(share('outcome="refused"', { only: ONLY_SERVICES })),
      UNANSWERED,
    ),
    stat(
      "Abandoned",
      "The caller left before the response ended.",
      "percentunit",
      orZero(share('outcome="abandoned"', { only: ONLY_SERVICES })),
      UNANSWERED,
    ),
    optional(
      "no successes",
      stat(
        "Response time (p99)",
        "99 % of the successful requests are faster.",
        "s",
        `${quantile(0.99, DURATIONS)} >= 0`,
        LATENCY,
      ),
    ),
    stat(
      "Alarms",
      "Weir's own alarms that are present.",
      "short",
      "sum(max by (rule) (weir_alarms))",
      SOME_IS_BAD,
    ),
    stat("Services", "Registered services.", "short", "max(weir_registry_services)"),
    stat(
      "Healthy instances",
      "Instances that get requests.",
      "short",
      orZero('max(weir_registry_instances{state="healthy"})'),
      NONE_IS_BAD,
    ),
    stat(
      "Unhealthy instances",
      "Their health check fails.",
      "short",
      orZero('max(weir_registry_instances{state="unhealthy"})'),
      SOME_IS_ODD,
    ),
    stat("Agents", "Connected agents.", "short", 'sum(weir_agents{state!="disconnected"})'),
    stat(
      "Rolled back",
      "Rollouts whose new version failed.",
      "short",
      alarms("rollout-rolled-back"),
      SOME_IS_BAD,
    ),
    stat(
      "Stalled",
      "Rollouts whose step has no verdict after its timeout.",
      "short",
      alarms("rollout-stalled"),
      SOME_IS_ODD,
    ),
    services("Requests by service", "The busiest services.", "reqps", [
      `topk(${LINES}, ${rateOf(REQUESTS, "", "service")})`,
      "{{service}}",
    ]),
    marked(
      FAILURES,
      services(
        "Failed requests by service",
        "The services with the largest share of failed requests.",
        "percentunit",
        [`topk(${LINES}, ${share(FAILED, { by: "service" })})`, "{{service}}"],
      ),
    ),
    marked(
      UNANSWERED,
      services(
        "Refused requests by service",
        "The services with the largest share of requests that the mesh refused.",
        "percentunit",
        [`topk(${LINES}, ${share('outcome="refused"', { by: "service" })})`, "{{service}}"],
      ),
    ),
    marked(
      UNANSWERED,
      services(
        "Abandoned requests by service",
        "The services with the largest share of requests that their callers gave up.",
        "percentunit",
        [`topk(${LINES}, ${share('outcome="abandoned"', { by: "service" })})`, "{{service}}"],
      ),
    ),
    marked(
      LATENCY,
      services(
        "Response time by service (p99)",
        "The slowest services, by their successful requests.",
        "s",
        [`topk(${LINES}, ${quantile(0.99, DURATIONS, "", "service, ")} >= 0)`, "{{service}}"],
      ),
    ),
    services(
      "Healthy instances by service",
      "The services with the fewest healthy instances.",
      "short",
      [
        `bottomk(${LINES}, max by (service) (weir_service_instances{state="healthy"}))`,
        "{{service}}",
      ],
    ),
    optional(
      "no Routes",
      lines("Attempts by rule", "The busiest rules of Routes, also those of gateways.", "reqps", [
        `topk(${LINES}, ${rateOf("weir_route_requests_total", "", "service, rule")})`,
        "{{service}} {{rule}}",
      ]),
    ),
    optional(
      "no xDS clients",
      lines(
        "Requests of xDS clients",
        "As gRPC's libraries and Envoy report them; the other panels leave them out.",
        "reqps",
        [
          `topk(${LINES}, ${rateOf("weir_xds_requests_total", "", "service, outcome")})`,
          "{{service}} {{outcome}}",
        ],
      ),
    ),
  ],
};
