import type { PolicyChangeRequest } from "../../../api/policy-service.ts";
import type { ReplicaCapability } from "../../../shared/core/capabilities.ts";
import { type FieldViolation, MeshError } from "../../../shared/core/mesh-error.ts";
import { DEFAULT_NAMESPACE, type ServiceKey } from "../../../shared/core/names.ts";
import {
  keyOfName,
  MAX_RESOURCES,
  MAX_TOTAL_SPEC_BYTES,
  MISSING_RESOURCE_ETAG,
  type ResourceKey,
  resourceKey,
  serviceOfResource,
  splitResourceKey,
} from "../../../shared/core/resource.ts";
import { quoteUntrusted, utf8Length } from "../../../shared/core/text.ts";
import { addViolation, invalidArgument, type Violations } from "../../../shared/core/violations.ts";
import {
  describeResourceKey,
  etagMismatch,
  isBalancingOnlyPolicy,
  matchesExpectedEtag,
  type Revision,
} from "./core/revision.ts";
import { canonicalJson } from "./core/spec-text.ts";
import type { ResourceKind } from "./kind.ts";
import type { ResourceChangeResult, SubmittedResource } from "./resource-service.ts";
import type { ResourceStore } from "./resource-store.ts";
import { checkSpec } from "./specs.ts";

const MAX_UPDATE_ATTEMPTS = 8;

type Request = Omit<PolicyChangeRequest, "etag">;

/** A validated change. */
interface Change {
  readonly key: ResourceKey;
  readonly spec: string | undefined;
  readonly etag: string;
}

export interface ResourcesOptions {
  readonly store: ResourceStore;
  readonly kinds: readonly ResourceKind[];
  /** Explains why some replica may lack a capability; `undefined` when all replicas have it. */
  readonly waitingFor: (capability: ReplicaCapability) => string | undefined;
  /** Explains why this replica lacks resources that other replicas have. Default: it lacks none. */
  readonly whyLacking?: () => string | undefined;
  /** Default: no service has instances. */
  readonly hasInstances?: (service: ServiceKey) => boolean;
}

export class Resources {
  readonly store: ResourceStore;
  /** The kinds that the API exposes. */
  readonly kinds: readonly ResourceKind[];
  readonly internalKinds: readonly string[];
  readonly #waitingFor: ResourcesOptions["waitingFor"];
  readonly #whyLacking: ResourcesOptions["whyLacking"];
  readonly #hasInstances: ResourcesOptions["hasInstances"];

  constructor({ store, kinds, waitingFor, whyLacking, hasInstances }: ResourcesOptions) {
    this.#hasInstances = hasInstances;
    this.#whyLacking = whyLacking;
    this.store = store;
    this.kinds = kinds.filter(({ scope }) => scope !== "internal");
    this.internalKinds = kinds.flatMap(({ name, scope }) => (scope === "internal" ? [name] : []));
    this.#waitingFor = waitingFor;
  }

  get warning(): string {
    return this.store.state.problem || this.store.state.note;
  }

  /** Case-insensitive. @throws MeshError INVALID_ARGUMENT */
  kindOf(text: string, field = "kind"): ResourceKind {
    const kind = this.kinds.find(({ name }) => name.toLowerCase() === text.toLowerCase());
    if (kind !== undefined) return kind;
    const names = this.kinds.map(({ name }) => name).join(", ");
    throw invalidArgument([
      { field, description: `${quoteUntrusted(text)} is unknown; use one of ${names}` },
    ]);
  }

  /** Validates all resources before writing any. */
  async apply(
    wanted: readonly SubmittedResource[],
    request: Request,
  ): Promise<ResourceChangeResult[]> {
    const changes = new Map<ResourceKey, Change>();
    let found: Violations;
    for (const one of wanted) {
      const place = one.source || keyOfName(one);
      const kind = this.kindOf(one.kind, `${place}: kind`);
      const key = keyOfName({ ...one, kind: kind.name });
      const spec = checkSpec(kind, one.spec, serviceOfResource(key));
      const whyInvalid = whyInvalidName(kind, one);
      if (whyInvalid !== undefined) found = addViolation(found, `${place}: name`, whyInvalid);
      if (changes.has(key))
        found = addViolation(found, place, `${describeResourceKey(key)} is given twice`);
      if (typeof spec === "string")
        changes.set(key, { key, spec: this.#completed(kind, key, spec), etag: one.etag });
      const violations =
        typeof spec === "string" ? this.#dangers(kind, key, spec, one.isImported) : spec;
      for (const { field, description } of violations) {
        found = addViolation(found, `${place}: ${field}`, description);
      }
    }
    if (found !== undefined) throw invalidArgument(found);
    const all = [...changes.values()];
    const kept = all.map((change) => this.#kept(change));
    const written = await this.#write(
      all.filter((_, i) => kept[i] === undefined),
      request,
    );
    return kept.flatMap((one) => one ?? written.splice(0, 1));
  }

  #dangers(
    kind: ResourceKind,
    key: ResourceKey,
    spec: string | undefined,
    isImported = false,
  ): FieldViolation[] {
    if (isImported || spec === undefined || spec === this.store.history.get(key)?.spec) return [];
    const dangers = kind.dangersOf?.(JSON.parse(spec), serviceOfResource(key)) ?? [];
    return dangers.map((description) => ({ field: "spec", description }));
  }

  #completed(kind: ResourceKind, key: ResourceKey, spec: string): string {
    const stored = this.store.history.get(key)?.spec;
    if (kind.inherit === undefined || stored === undefined) return spec;
    return canonicalJson(kind.inherit(JSON.parse(spec), JSON.parse(stored)));
  }

  /** Skips a change to a resource that the control plane manages, because applying a saved file would revert it. */
  #kept({ key, spec, etag }: Change): ResourceChangeResult | undefined {
    const { name, writtenBy } = this.kindOf(splitResourceKey(key).kind);
    const revision = this.store.history.newest(key);
    if (writtenBy === undefined || revision === undefined) return undefined;
    if (etag === MISSING_RESOURCE_ETAG && revision.spec !== undefined) return undefined;
    const whyKept = `a ${name} in a file is not applied, because only \`${writtenBy}\` changes its state`;
    return { revision, formerSpec: revision.spec, ...(spec !== revision.spec && { whyKept }) };
  }

  /**
   * Performs a read-modify-write, and retries after a concurrent change.
   * @param change receives the current spec and returns the new spec; `undefined` means no resource.
   */
  async update<Spec>(
    kind: ResourceKind<Spec>,
    service: ServiceKey,
    change: (spec: Spec | undefined) => Spec | undefined,
    request: PolicyChangeRequest,
  ): Promise<ResourceChangeResult> {
    const key = resourceKey(kind.name, service);
    for (let attempt = 1; ; attempt++) {
      const repeated = this.#repeated(key, request);
      if (repeated !== undefined) return repeated;
      const present = this.store.history.get(key);
      const spec = validateSpecValue(
        kind,
        change(JSON.parse(present?.spec ?? "null") ?? undefined),
      );
      try {
        const etag = request.etag || (present?.etag ?? MISSING_RESOURCE_ETAG);
        return await this.#writeOne({ key, spec, etag }, request);
      } catch (error) {
        const isOvertaken = error instanceof MeshError && error.code === "ETAG_MISMATCH";
        if (!isOvertaken || request.etag !== "" || attempt === MAX_UPDATE_ATTEMPTS) throw error;
      }
    }
  }

  /** @throws MeshError RESOURCE_NOT_FOUND */
  get(key: ResourceKey): Revision {
    return this.store.history.get(key) ?? this.#missing(key);
  }

  /** Newest first. @throws MeshError RESOURCE_NOT_FOUND */
  history(key: ResourceKey): readonly Revision[] {
    const history = this.store.history.of(key);
    return history.length > 0 ? history : this.#missing(key);
  }

  /** False while this replica lacks resources that other replicas have. */
  get isWhole(): boolean {
    return this.#whyLacking?.() === undefined;
  }

  /** @throws MeshError NOT_SYNCED while this replica lacks resources that other replicas have */
  checkWhole(): void {
    const why = this.#whyLacking?.();
    if (why !== undefined) throw new MeshError("NOT_SYNCED", why, { retryAfterMs: 2_000 });
  }

  /** Call before reporting a resource as missing. @throws MeshError NOT_SYNCED while other replicas may have it */
  checkMissing(key: ResourceKey): void {
    this.checkWhole();
    if (this.store.state.problemKind !== "disconnected") return;
    const message = `${describeResourceKey(key)} is not in this replica's copy, which may be out of date because it cannot reach NATS; ask another replica, or try again later`;
    throw new MeshError("NOT_SYNCED", message, { retryAfterMs: 2_000 });
  }

  #missing(key: ResourceKey): never {
    this.checkMissing(key);
    return notFound(`${describeResourceKey(key)} does not exist`);
  }

  async delete(key: ResourceKey, request: PolicyChangeRequest): Promise<ResourceChangeResult> {
    if (this.#repeated(key, request) === undefined) this.get(key);
    return this.#writeOne({ key, spec: undefined, etag: request.etag }, request);
  }

  async rollback(
    key: ResourceKey,
    revision: number,
    request: PolicyChangeRequest,
  ): Promise<ResourceChangeResult> {
    const kind = this.kindOf(splitResourceKey(key).kind);
    if (kind.writtenBy !== undefined) {
      const description = `a ${kind.name} is state that only \`${kind.writtenBy}\` changes`;
      throw invalidArgument([{ field: "name.kind", description }]);
    }
    const found = this.history(key).find((one) => one.revision === revision);
    if (found?.spec === undefined) {
      const what = found === undefined ? "is not kept" : "deleted it";
      return notFound(
        `revision ${revision} of ${describeResourceKey(key)} ${what}; its history lists those that are there`,
      );
    }
    const spec = validateSpecValue(kind, JSON.parse(this.#completed(kind, key, found.spec)));
    const dangers = this.#dangers(kind, key, spec);
    if (dangers.length > 0) throw invalidArgument(dangers);
    return this.#writeOne({ key, spec, etag: request.etag }, request);
  }

  /** @throws MeshError NOT_SYNCED while a replica without this capability may be running. */
  needAllReplicas(capability: ReplicaCapability = "resources"): void {
    const message = this.#waitingFor(capability);
    if (message !== undefined) throw new MeshError("NOT_SYNCED", message, { retryAfterMs: 2_000 });
  }

  async #write(changes: readonly Change[], request: Request): Promise<ResourceChangeResult[]> {
    this.#admit(changes, request);
    // Await all writes, so that none is still in flight when the caller receives a failure.
    const results = await Promise.allSettled(changes.map((one) => this.#store(one, request)));
    return results.map((result) => {
      if (result.status === "rejected") throw result.reason;
      return result.value;
    });
  }

  async #writeOne(change: Change, request: Request): Promise<ResourceChangeResult> {
    this.#admit([change], request);
    return this.#store(change, request);
  }

  /** Rejects changes that are known to fail, before anything is written. */
  #admit(changes: readonly Change[], request: Request): void {
    const { history } = this.store;
    const after = { ...history.usage };
    for (const change of changes) {
      const present = history.get(change.key);
      // Check replica support for an internal kind only at creation, so that a revoked replica cannot block updates.
      const isOffered = this.kinds.some(({ name }) => name === splitResourceKey(change.key).kind);
      const mayWait = !isBalancingOnlyPolicy(change) && (isOffered || present === undefined);
      if (present?.spec !== change.spec && mayWait)
        this.needAllReplicas(this.#capabilityFor(change));
      this.#checkConflicts(change);
      // Leave the etag check of a single write to the store, which may know a newer etag than this replica.
      const isJudgedHere = request.isValidateOnly || changes.length > 1;
      const isStale =
        !matchesExpectedEtag(change.etag, present) && !this.#repeated(change.key, request);
      if (isJudgedHere && isStale) throw etagMismatch(change.key, change.etag, present);
      after.count += Number(change.spec !== undefined) - Number(present !== undefined);
      after.bytes += utf8Length(change.spec ?? "") - utf8Length(present?.spec ?? "");
    }
    this.#checkLimits(changes, after);
  }

  #checkLimits(
    changes: readonly Change[],
    after: { readonly count: number; readonly bytes: number },
  ): void {
    const { history } = this.store;
    for (const kind of this.kinds) this.#checkCount(kind, changes);
    if (after.count > Math.max(MAX_RESOURCES, history.usage.count)) {
      throw limitReached(`${after.count} resources are more than the limit of ${MAX_RESOURCES}`);
    }
    if (after.bytes > Math.max(MAX_TOTAL_SPEC_BYTES, history.usage.bytes)) {
      const limit = `${MAX_TOTAL_SPEC_BYTES / 2 ** 20} MiB`;
      throw limitReached(`${after.bytes} bytes of resources are more than the limit of ${limit}`);
    }
  }

  #checkCount({ name, maxCount }: ResourceKind, changes: readonly Change[]): void {
    if (maxCount === undefined) return;
    const { history } = this.store;
    const isOfKind = ({ key }: Pick<Change, "key">): boolean => splitResourceKey(key).kind === name;
    const added = changes.filter(
      (one) => isOfKind(one) && one.spec !== undefined && history.get(one.key) === undefined,
    );
    if (added.length === 0) return;
    const count = added.length + history.countOf(name);
    if (count > maxCount)
      throw limitReached(`${count} ${name} resources are more than the limit of ${maxCount}`);
  }

  #checkConflicts({ key, spec: json }: Change): void {
    if (json === undefined || json === this.store.history.get(key)?.spec) return;
    const other = { service: serviceOfResource(key), kind: splitResourceKey(key).kind, json };
    const isExclusive = this.kinds.some((one) => one.name === other.kind && one.excludesInstances);
    if (isExclusive && !this.store.history.get(key) && this.#hasInstances?.(other.service)) {
      const description =
        "instances are registered under this name; stop them first, or choose another name and forward to it with a Route";
      throw invalidArgument([{ field: describeResourceKey(key), description }]);
    }
    for (const kind of this.kinds.filter(({ conflictWith }) => conflictWith !== undefined)) {
      const { spec } = this.store.history.get(resourceKey(kind.name, other.service)) ?? {};
      const conflict = spec && kind.conflictWith?.(JSON.parse(spec), other);
      if (conflict) throw conflict;
    }
  }

  /** A deletion does not need its kind's capability, so that it is possible during a downgrade. */
  #capabilityFor({ key, spec }: Change): ReplicaCapability | undefined {
    if (spec === undefined) return undefined;
    const kind = this.kinds.find(({ name }) => name === splitResourceKey(key).kind);
    return kind?.capabilityOf?.(spec) ?? kind?.capability;
  }

  async #store({ key, spec, etag }: Change, request: Request): Promise<ResourceChangeResult> {
    const repeated = this.#repeated(key, request);
    if (repeated !== undefined) return repeated;
    const { isValidateOnly, requestId, changedBy } = request;
    const present = this.store.history.get(key);
    const formerSpec = present?.spec;
    // An unchanged resource gets no revision: applying the same files every hour would fill the history.
    const isCovered = this.store.shared?.isCovered(key) ?? false;
    const isSame = formerSpec === spec && matchesExpectedEtag(etag, present) && !isCovered;
    if (isSame && present !== undefined) return { revision: present, formerSpec };
    if (isSame || isValidateOnly) {
      const unstored = { revision: 0, changedAtMs: 0, changeId: "", etag: present?.etag ?? "" };
      return { revision: { key, spec, changedBy, ...unstored }, formerSpec };
    }
    const changeId = requestId || crypto.randomUUID();
    const revision = await this.store.write({ key, spec, expected: etag, changedBy, changeId });
    return { revision, formerSpec };
  }

  /** Returns the result of the first attempt if this request is a retry. */
  #repeated(key: ResourceKey, { requestId }: Request): ResourceChangeResult | undefined {
    const { history } = this.store;
    const revision = history.findByChangeId({ key, changeId: requestId });
    if (revision === undefined) return undefined;
    const former = history.of(key).find((one) => one.revision < revision.revision);
    return { revision, formerSpec: former?.spec };
  }
}

/** @throws MeshError INVALID_ARGUMENT */
function validateSpecValue(kind: ResourceKind, value: unknown): string | undefined {
  const spec = value === undefined ? undefined : checkSpec(kind, JSON.stringify(value));
  if (typeof spec === "object") throw invalidArgument(spec);
  return spec;
}

function whyInvalidName(kind: ResourceKind, resource: SubmittedResource): string | undefined {
  // Without this rule, a file that omits `namespace` would silently apply to the default namespace.
  if (kind.scope === "namespace" && resource.name !== resource.namespace)
    return `a ${kind.name} is named after its namespace, which is ${resource.namespace} here; set name and namespace to the same value`;
  const { onlyName } = kind;
  if (onlyName && (resource.name !== onlyName || resource.namespace !== DEFAULT_NAMESPACE))
    return `the only ${kind.name} applies to all namespaces; write name: ${onlyName} and namespace: ${DEFAULT_NAMESPACE}`;
  return kind.whyInvalidName?.(resource);
}

function notFound(message: string): never {
  throw new MeshError("RESOURCE_NOT_FOUND", message);
}

function limitReached(description: string): MeshError {
  return new MeshError("LIMIT_REACHED", `${description}; delete some that are not needed`, {
    quota: { subject: "resources", description },
  });
}
