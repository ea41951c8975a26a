import { z } from "zod";
import { SETTINGS_SCHEMAS } from "../../src/apps/agent/config.ts";
import { alarmSettingsSchema as alarmsSchema } from "../../src/apps/control-plane/alarms/settings.ts";
import { schema as serverSchema } from "../../src/apps/control-plane/config.ts";
import { RESOURCE_KINDS } from "../../src/apps/control-plane/features.ts";
import { devConfigFrom } from "../../src/apps/dev/config.ts";
import { controllerSchema } from "../../src/apps/kubernetes/config.ts";
import { policyDocumentSchema as policySchema } from "../../src/routing/schema/policy-document.ts";
import { sourceLiterals } from "./source-literals.ts";

/** Matches the `replicaId` default, which is not recorded because it is the machine's host name. */
const REPLICA_ID = /replicaId: default/;

/** Minimal valid list entries: an instance, a route, a TCP port and a service's settings. */
const SMALLEST_ENTRIES = [
  { service: "a", id: "a" },
  { service: "a", pathPrefix: "/" },
  { service: "a", listen: "127.0.0.1:1" },
  { name: "a" },
];

/** Describes all settings, with their defaults and choices, and all environment variables, one fact per line. */
export function describeSettings(): string[] {
  const { server, agent } = devConfigFrom({ flags: {}, env: {} });
  const dev = {
    serverStateDir: server.stateDir,
    agentStateDir: agent.stateDir,
    settleAfter: server.settleAfter,
  };
  return [
    ...linesOf(serverSchema, "server "),
    ...linesOf(SETTINGS_SCHEMAS.agent[1], "agent "),
    ...linesOf(SETTINGS_SCHEMAS.gateway[0], "gateway "),
    ...linesOf(controllerSchema, "kubernetes "),
    ...RESOURCE_KINDS.flatMap(({ name, schema }) => [...linesOf(schema, `resource ${name} `)]),
    ...linesOf(alarmsSchema, "alarms "),
    ...linesOf(policySchema, "policy "),
    ...Object.entries(dev).map(([name, value]) => `dev .${name}: default ${JSON.stringify(value)}`),
    ...sourceLiterals(/(WEIR|OTEL|CONSUL|EUREKA)_[A-Z_]+/).map((name) => `variable ${name}`),
  ].filter((line) => !REPLICA_ID.test(line));
}

function* linesOf(schema: z.core.$ZodType, path: string): Generator<string> {
  if (schema instanceof z.ZodDefault)
    yield `${path}: default ${JSON.stringify(schema.def.defaultValue)}`;
  if (schema instanceof z.ZodEnum)
    for (const choice of schema.options) yield `${path}: accepts ${choice}`;
  if (schema instanceof z.ZodArray) {
    yield* linesOf(schema.element, `${path}[]`);
    yield* entryDefaults(schema.element, `${path}[]`);
  }
  if (schema instanceof z.ZodObject) yield* fieldLines(schema.shape, path);
  for (const inner of wrappedBy(schema)) yield* linesOf(inner, path);
}

/** Yields the defaults of a list entry's omitted fields, including defaults set by a schema transform. */
function* entryDefaults(schema: z.core.$ZodType, path: string): Generator<string> {
  for (const given of SMALLEST_ENTRIES) {
    for (const [name, value] of Object.entries(z.safeParse(schema, given).data ?? {})) {
      if (!(name in given) && value !== undefined)
        yield `${path}.${name}: default ${JSON.stringify(value)}`;
    }
  }
}

function* fieldLines(shape: z.ZodRawShape, path: string): Generator<string> {
  const fields = Object.entries(shape);
  // List all required settings on one line, so that adding one shows as a breaking change.
  const needed = fields.filter(([, field]) => !z.safeParse(field, undefined).success);
  yield `${path}: needs ${
    needed
      .map(([name]) => name)
      .sort()
      .join(", ") || "nothing"
  }`;
  for (const [name, field] of fields) {
    yield `${path}.${name}`;
    yield* linesOf(field, `${path}.${name}`);
  }
}

function wrappedBy(schema: z.core.$ZodType): readonly z.core.$ZodType[] {
  if (schema instanceof z.ZodPipe) return [schema.in, schema.out];
  if (schema instanceof z.ZodUnion) return schema.options;
  const { def } = schema._zod;
  return "innerType" in def ? [def.innerType as z.core.$ZodType] : [];
}
