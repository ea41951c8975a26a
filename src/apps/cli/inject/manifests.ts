import { Composer, type Document, isCollection, isSeq, LineCounter, Parser, parse } from "yaml";
import { z } from "zod";
import { describeExpectation } from "../../../shared/config/expected-values.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { KubernetesObject } from "../../../shared/kubernetes/core/object.ts";
import { AGENT_LABEL } from "../../../shared/kubernetes/core/pod-readiness.ts";
import { needsInjection } from "../../kubernetes/injection/core/admission.ts";
import { type InjectionOptions, injectAgent } from "../../kubernetes/injection/core/inject.ts";
import type { LimitRange } from "../../kubernetes/injection/core/limit-range.ts";
import {
  annotatedService,
  type JsonPatchEdit,
  type Pod,
} from "../../kubernetes/injection/core/pod.ts";
import type { ServiceObject } from "../../kubernetes/services/core/objects.ts";
import { agentSettingsProblem } from "./agent-settings.ts";

type Path = JsonPatchEdit["path"];

interface Target extends Omit<InjectionOptions, "readYaml" | "whyUnusable"> {
  readonly namespaces?: readonly KubernetesObject[];
}

interface Manifest {
  readonly kind?: string;
  readonly metadata?: Pod["metadata"];
  readonly items?: unknown;
}

const named = z.array(z.object({ name: z.string() })).nullish();
const ports = z.array(z.object({ containerPort: z.number() })).nullish();
const containers = z.array(z.object({ name: z.string(), env: named, ports })).nullish();
const podSchema = z.object({
  spec: z.object({ containers, initContainers: containers, volumes: named }),
});

const serviceSchema = z.object({
  apiVersion: z.literal("v1"),
  kind: z.literal("Service"),
  metadata: z.object({ name: z.string() }),
  spec: z.object({ ports: z.array(z.object({ name: z.string().optional() })).optional() }),
});

const limitRangeSchema = z.object({
  kind: z.literal("LimitRange"),
  metadata: z.object({}),
  spec: z.object({ limits: z.array(z.object({ type: z.string() })) }),
});

const namespaceSchema = z.object({
  kind: z.literal("Namespace"),
  metadata: z.object({ name: z.string() }),
});

/** Paths to the pod template in a workload. Matching by shape also covers custom kinds such as Argo's Rollout. */
const POD_PATHS: readonly Path[] = [
  ["spec", "template"],
  ["spec", "jobTemplate", "spec", "template"],
  ["template"],
];

/**
 * Adds an agent to each pod in Kubernetes manifests. Comments and other objects are preserved.
 * @returns the documents, and notes for the user
 * @throws MeshError INVALID_ARGUMENT that names the file and the object
 */
export function injectManifests(
  { path, text }: { readonly path: string; readonly text: string },
  target: Target,
): { readonly documents: string[]; readonly notes: string[] } {
  const notes: string[] = [];
  const lines = new LineCounter();
  const documents = Array.from(documentsOf(text, lines), (document) => {
    try {
      const [error] = document.errors;
      if (error !== undefined) {
        const { line, col } = lines.linePos(error.pos[0]);
        throw new Error(`${error.message} at line ${line}, column ${col}`);
      }
      notes.push(...injectObject(document, [], document.toJS(), target));
      return document.toString({ lineWidth: 0, directives: false });
    } catch (error) {
      throw new MeshError("INVALID_ARGUMENT", `${path}: ${(error as Error).message}`);
    }
  });
  return { documents, notes };
}

/** Parses one document at a time, because a syntax tree needs 100 times the memory of its text. */
function documentsOf(text: string, lines?: LineCounter): Generator<Document.Parsed> {
  // Kubernetes reads YAML 1.1, where `on` is a boolean and `0644` is octal. Scalars keep their spelling.
  return new Composer({ version: "1.1" }).compose(new Parser(lines?.addNewLine).parse(text));
}

function injectObject(
  document: Document,
  at: Path,
  object: Manifest | null,
  target: Target,
): string[] {
  const { kind = "", metadata, items } = object ?? {};
  if (Array.isArray(items))
    return items.flatMap((item, i) => injectObject(document, [...at, "items", i], item, target));
  const paths = kind === "Pod" ? [[]] : POD_PATHS;
  const path = paths.find((one) => Array.isArray(valueAt(object, [...one, "spec", "containers"])));
  if (path === undefined) return [];
  const pod = valueAt(object, path) as Pod;
  const name = `${kind} ${metadata?.name ?? metadata?.generateName ?? ""}`;
  if (String(pod.metadata?.labels?.[AGENT_LABEL]) === "false")
    return [`${name}: no agent, as its label ${AGENT_LABEL} says`];
  try {
    checkShape(pod);
    // Like the admission webhook, infer a service only for a pod that requests an agent and lacks one.
    const services = needsInjection(pod) || annotatedService(pod) ? target.services : [];
    const { edits, warnings, service } = injectAgent(pod, {
      ...target,
      services: (services ?? []).filter((one) => one.metadata.namespace === metadata?.namespace),
      limitRanges: (target.limitRanges ?? []).filter(
        (one) => one.metadata.namespace === metadata?.namespace,
      ),
      namespaceObject: target.namespaces?.find((one) => one.metadata.name === metadata?.namespace),
      whyUnusable: agentSettingsProblem,
      namespace: metadata?.namespace,
      readYaml: (yaml) => parse(yaml),
    });
    for (const edit of edits) apply(document, { ...edit, path: [...at, ...path, ...edit.path] });
    const role = service
      ? `registers ${service}`
      : "only calls others, since the pod has no annotation weir.mesh/service";
    return [`its agent ${role}`, ...warnings].map((line) => `${name}: ${line}`);
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).message}`);
  }
}

/** Validates the pod's structure, because the API server has not validated these manifests yet. */
function checkShape(pod: unknown): void {
  const [issue] = podSchema.safeParse(pod, { error: describeExpectation }).error?.issues ?? [];
  if (issue !== undefined) throw new Error(`${issue.path.join(".")}: ${issue.message}`);
}

/** Collects the Services, LimitRanges and Namespaces in manifests. Skips invalid YAML, which `injectManifests` reports. */
export function findSurroundings(
  texts: readonly string[],
): Pick<Target, "services" | "limitRanges" | "namespaces"> {
  const within = (object: Manifest | null): unknown[] =>
    Array.isArray(object?.items) ? object.items.flatMap(within) : [object];
  const objects = texts
    .values()
    .flatMap((text) => documentsOf(text))
    .filter(({ errors }) => errors.length === 0)
    .flatMap((document) => within(document.toJS()))
    .toArray();
  const of = (schema: z.ZodType) => objects.filter((one) => schema.safeParse(one).success);
  return {
    services: of(serviceSchema) as ServiceObject[],
    limitRanges: of(limitRangeSchema) as LimitRange[],
    namespaces: of(namespaceSchema) as KubernetesObject[],
  };
}

function valueAt(root: unknown, path: Path): unknown {
  return path.reduce((value, step) => (value as Record<string, unknown> | null)?.[step], root);
}

function apply(document: Document, { op, path, value }: JsonPatchEdit): void {
  const key = path.at(-1);
  const parent = ownCollection(document, path.slice(0, -1));
  const node = document.createNode(value, { aliasDuplicateObjects: false });
  if (op === "remove") parent.delete(key as never);
  else if (op === "add" && isSeq(parent)) parent.items.splice(Number(key), 0, node);
  else parent.set(key as never, node);
}

/**
 * Returns the collection at `path` for editing. Expands YAML anchors first, so that the edit does not change an alias
 * such as a selector.
 */
function ownCollection(document: Document, path: Path) {
  const find = (length: number) => document.getIn(path.slice(0, length), true);
  const isShared = Array.from({ length: path.length + 1 }, (_, length) => find(length)).some(
    (node) => !isCollection(node) || node.anchor !== undefined,
  );
  if (isShared)
    document.contents = document.createNode(document.toJS(), { aliasDuplicateObjects: false });
  const found = find(path.length);
  if (isCollection(found)) return found;
  throw new Error(`${path.join(".")} must be a map or a list`);
}
