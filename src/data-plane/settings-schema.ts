import { z } from "zod";
import { addresses, duration, flag, words } from "../config/fields.ts";
import { LIVE, setting } from "../config/setting.ts";
import { idField, nameField, oneOf, serviceField, wholeNumber } from "../config/word-fields.ts";
import { isHashOn, readBalancing } from "../core/balancing/balancing.ts";
import { DEFAULT_POLICY } from "../core/balancing/policy.ts";
import { CLOSE_OCCASIONS } from "../core/balancing/unwanted-connections.ts";

/** Node's timers take at most 31 bits of milliseconds. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const PROTOCOLS = ["http1", "http2", "grpc", "tcp"] as const;

/** `adaptive`, or `adaptive?session=cookie:cart`. */
const policy = z.string().superRefine((text, { addIssue }) => {
  const balancing = readBalancing(text);
  if ("policy" in balancing) return;
  const { parameter, description } = balancing;
  addIssue(parameter === "" ? description : `${parameter} ${description}`);
});
const timeout = duration({ minMs: 1, maxMs: MAX_TIMER_MS });

/** What `source_hash` identifies clients by. */
const hashOn = z.string().refine(isHashOn, {
  error: ({ input }) => `${input} is not ip, path, header:NAME or cookie:NAME`,
});

const closeOccasions = words.pipe(z.array(oneOf(CLOSE_OCCASIONS)));

const socketPath = z.string().regex(/^\//, {
  error: "must be the path of a socket, like /run/app.sock, or of a folder, like /run/apps/",
});

/** The defaults notice a dead process within 7 s, at the cost of a probe every 2 s. */
export const probeSchema = z.strictObject({
  http: z.string().regex(/^\//, { error: "must be a path, like /healthz" }).optional(),
  tcp: z.boolean().optional(),
  grpc: z.string().optional(),
  none: z.boolean().optional(),
  // The Host of `http` and `grpc` probes. Default: SERVICE.weir, as in most requests.
  host: z
    .string()
    .regex(/^[A-Za-z0-9.:[\]_-]+$/, { error: "must be a host name, like shop.example.com" })
    .optional(),
  // For `http`. With `tls`, the certificate is not verified.
  tls: z.boolean().optional(),
  headers: z
    .record(
      z.string().regex(/^[\w!#$%&'*+.^`|~-]+$/, { error: "must be the name of a header" }),
      z.string().regex(/^[\t\x20-\x7e]*$/, { error: "must be one line of ASCII" }),
    )
    .optional(),
  // Default: the instance's first port.
  port: wholeNumber(1, 65_535).optional(),
  interval: timeout.default(2_000),
  timeout: timeout.default(1_000),
  rise: wholeNumber(1, 100).default(2),
  fall: wholeNumber(1, 100).default(3),
});

const port = wholeNumber(1, 65_535);

/** A local instance in an agent's configuration file or in a program's options. */
export const instanceSchema = z.strictObject({
  service: serviceField,
  id: idField,
  // Or `auto`. Default: 127.0.0.1 when the control plane runs on this machine, else `auto`.
  address: z.string().min(1).optional(),
  port: port.optional(),
  ports: z
    .array(z.strictObject({ name: nameField, port, protocol: oneOf(PROTOCOLS).default("http1") }))
    .min(1)
    .optional(),
  weight: wholeNumber(0, 10_000).default(100),
  priority: wholeNumber(0, 127).default(0),
  // Renewed after each third, so that two heartbeats may be lost.
  lease: duration({ minMs: 3_000, maxMs: 300_000 }).default(15_000),
  metadata: z
    .record(z.string(), z.union([z.string(), z.number(), z.boolean()]).transform(String))
    .default({}),
  defaults: z
    .strictObject({ protocol: oneOf(PROTOCOLS).default("http1"), policy: policy.optional() })
    .optional(),
  probe: probeSchema.optional(),
});

/** The same with its defaults filled in. */
export type InstanceSettings = z.infer<typeof instanceSchema>;

const locality = z.strictObject({
  region: setting(z.string().default(""), "<name> where this agent and its instances run"),
  zone: setting(
    z.string().default(""),
    "<name> the same within a region; `adaptive` prefers its own zone",
  ),
  subZone: setting(z.string().default(""), "<name> the same within a zone"),
});

/**
 * Settings that the agent and the library share: the control plane's addresses, the watched services and the
 * handling of requests.
 */
export const dataPlaneShape = {
  controlPlane: setting(
    addresses.default(["127.0.0.1:7400"]),
    "<host:port,...> control planes, tried in turn; also --server",
  ),
  namespace: setting(nameField.default("default"), "<name> of services that are named without one"),
  locality: locality.prefault({}),
  subscribe: setting(
    words.pipe(z.array(z.union([z.literal("*"), serviceField]))).default([]),
    "<services> watched from the start, or * for all; others are looked up at their first request",
    LIVE,
  ),
  // The less busy of two random endpoints: close to optimal for all kinds of services.
  policy: setting(
    policy.default(DEFAULT_POLICY),
    "<policy> balances services that have none of their own",
    LIVE,
  ),
  hashOn: setting(
    hashOn.default("ip"),
    "<ip|path|header:NAME|cookie:NAME> the input of `source_hash`",
    LIVE,
  ),
  operations: setting(
    flag.default(true),
    "report requests by gRPC method or HTTP path, with ids folded",
    LIVE,
  ),
  retries: setting(
    z
      .strictObject({
        attempts: setting(wholeNumber(0, 10).default(2), "<n> retries of one request; 0 for none"),
        budgetPercent: setting(
          wholeNumber(0, 1_000).default(20),
          "<n> retries as a share of all requests, at most",
        ),
        minPerSecond: setting(
          wholeNumber(0, 100_000).default(10),
          "<n> retries that are allowed beside that share",
        ),
      })
      .prefault({}),
    "limits of retries",
    LIVE,
  ),
  timeouts: setting(
    z
      .strictObject({
        // Connecting within a data centre takes a millisecond. A lost SYN is sent again after 1 s.
        connect: setting(timeout.default(1_000), "<duration> for a connection to an instance"),
        // Source: Envoy's default route timeout.
        request: setting(timeout.default(15_000), "<duration> until the head of the response"),
        // Source: Envoy's default stream idle timeout.
        idle: setting(timeout.default(300_000), "<duration> for a request without any data"),
      })
      .prefault({}),
    "limits of time",
    LIVE,
  ),
  pool: z
    .strictObject({
      maxConnectionsPerEndpoint: setting(
        wholeNumber(1, 65_535).default(256),
        "<n> connections to one instance, at most",
      ),
      // Of each priority. Default: all. With fewer than 12 one failure would matter. Source: Finagle, minimum aperture.
      maxEndpoints: setting(
        wholeNumber(12, 65_535).optional(),
        "<n> instances of a large service that are used",
        { default: "no limit" },
      ),
    })
    .prefault({}),
  // None, because an instance that fails one check may serve its open connections well.
  closeConnectionsOn: setting(
    closeOccasions.default([]),
    "<unhealthy,failback> when open connections to an instance end",
    LIVE,
  ),
  // None but those of its own instances, because registrations also come from other machines.
  unixSockets: setting(
    words.pipe(z.array(socketPath)).default([]),
    "<paths> local sockets that endpoints may use; a folder ends in a slash",
  ),
  services: setting(
    z
      .array(
        z.strictObject({
          name: serviceField,
          policy: policy.optional(),
          hashOn: hashOn.optional(),
          retries: wholeNumber(0, 10).optional(),
          timeout: timeout.optional(),
          port: nameField.optional(),
          closeConnectionsOn: closeOccasions.optional(),
        }),
      )
      .default([]),
    "settings for single services; several entries for one add up",
    LIVE,
  ),
};

const dataPlaneSchema = z.strictObject(dataPlaneShape);

/** The same with its defaults filled in. */
export type DataPlaneSettings = z.infer<typeof dataPlaneSchema>;
