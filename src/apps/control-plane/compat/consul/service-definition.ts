import { isIP } from "node:net";
import { z } from "zod";
import { isReserved } from "../../../../core/consul/consul-metadata.ts";
import { type Address, DEFAULT_WEIGHT } from "../../../../core/model/instance.ts";
import { MAX_WEIGHT } from "../../../../core/model/validate-instance.ts";
import { type CheckDefinition, checkSchema, type ProgramHost } from "./check-definition.ts";
import { object, readJson, text } from "./consul-json.ts";

/** Weir's weights allow finer steps than Consul's, of which 1 is the default. */
const MAX_PASSING_WEIGHT = MAX_WEIGHT / DEFAULT_WEIGHT;

/** A service as a program registers it with Consul's agent. Saved as JSON. */
export interface ServiceDefinition {
  /** Unique among all services of an agent. */
  readonly id: string;
  readonly name: string;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly address: Address;
  /** 0 for a unix socket. */
  readonly port: number;
  /** As Weir counts. */
  readonly weight: number;
  readonly region: string;
  readonly zone: string;
  readonly checks: readonly CheckDefinition[];
}

const words = z.array(z.string()).default([]);

/**
 * Reads the body of `/v1/agent/service/register`.
 * @param from for an address that it leaves out, and for checks of `localhost`
 * @throws MeshError INVALID_ARGUMENT
 */
export function readService(body: string, from: ProgramHost): ServiceDefinition {
  const check = checkSchema(from);
  const isSaid = (value: unknown) => value !== null && Object.keys(value ?? {}).length > 0;
  const one = z.preprocess((value) => (isSaid(value) ? value : undefined), check.optional());
  const several = z.preprocess(
    (value) => (Array.isArray(value) ? value.filter(isSaid) : value),
    z.array(check).default([]),
  );
  const schema = object({
    id: text,
    name: z.string({ error: "is missing; name the service" }).min(1, "is empty; name the service"),
    tags: words,
    address: text,
    socketpath: text,
    port: z.number().int().default(0),
    meta: z
      .record(z.string(), z.string())
      .refine((meta) => !Object.keys(meta).some(isReserved), "keys may not begin with consul-")
      .default({}),
    weights: object({
      passing: z.number().int().min(1).max(MAX_PASSING_WEIGHT).default(1),
    }).default({ passing: 1 }),
    locality: object({ region: text, zone: text }).default({ region: "", zone: "" }),
    kind: z
      .literal("", "Weir has no proxies or gateways of Consul's kinds; leave it out")
      .default(""),
    connect: object({
      sidecarservice: z
        .undefined("Weir starts no sidecars; run `weir agent` beside the program, and leave it out")
        .optional(),
    }).optional(),
    check: one,
    checks: several,
  });
  const { name, id, weights, locality, check: last, checks, ...given } = readJson(schema, body);
  const all = last === undefined ? checks : [...checks, last];
  return {
    id: id || name,
    name,
    tags: given.tags.filter(Boolean),
    meta: given.meta,
    address: addressOf(given.socketpath, given.address || from.address),
    port: given.socketpath === "" ? given.port : 0,
    weight: weights.passing * DEFAULT_WEIGHT,
    region: locality.region,
    zone: locality.zone,
    checks: named(all, id || name, name),
  };
}

/** Adds the ids and names that Consul gives. Source: hashicorp/consul, agent.addServiceInternal. */
export function named(
  checks: readonly CheckDefinition[],
  serviceId: string,
  serviceName: string,
): CheckDefinition[] {
  return checks.map((check, index) => ({
    ...check,
    id: check.id || `service:${serviceId}${checks.length > 1 ? `:${index + 1}` : ""}`,
    name: check.name || `Service '${serviceName}' check`,
  }));
}

function addressOf(socketPath: string, host: string): Address {
  if (socketPath !== "") return { kind: "unix", value: socketPath };
  return { kind: isIP(host) === 0 ? "hostname" : "ip", value: host };
}
