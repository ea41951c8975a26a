import { isOnlyExternal } from "../../../discovery/core/external-view.ts";
import { ReaderPlaces, type ReplicaMachine } from "../../../discovery/core/reader-places.ts";
import type { ReplicaKnowledge } from "../../../discovery/core/replica-knowledge.ts";
import type { Discovery } from "../../../discovery/discovery.ts";
import type { RegisterInput } from "../../../registry/core/admission.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import type { LeaseKey, Registry } from "../../../registry/core/registry.ts";
import type { EventCounter } from "../../../shared/core/event-counter.ts";
import { MeshError, type MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import type { Authorizer, PermissionVerb, Principal } from "../../../shared/listener/authorizer.ts";
import { cannotVerifyCallerError } from "../missing-service.ts";
import type { PermissionRequest } from "./core/rulebook.ts";
import type { AuthorizedStream, Rights } from "./rights.ts";

export interface GuardOptions {
  readonly rights: Rights;
  /** Can deny a request that `rights` allows. */
  readonly authorizer?: Authorizer;
  readonly refusals: EventCounter<MeshErrorCode>;
  readonly replica: { readonly registry: Pick<Registry, "find"> };
  readonly knowledge: ReplicaKnowledge;
  readonly discovery: Pick<Discovery, "find">;
  readonly regions: { readonly imports: { find(key: ServiceKey): object | undefined } };
  readonly resources: { checkWhole(): void };
  readonly host: { readonly machine?: ReplicaMachine };
}

/** The authorization checks for requests of all protocols. The `allow*` methods throw MeshError on denial. */
export class Guard {
  readonly rights: Rights;
  readonly places: ReaderPlaces;
  readonly #options: GuardOptions;

  constructor(options: GuardOptions) {
    this.rights = options.rights;
    this.places = new ReaderPlaces(options.host.machine);
    this.#options = options;
  }

  /**
   * Authorizes a registration, and registers the instance with the caller as its owner.
   * @param read parses the request; an error of `read` or `register` counts as a refusal
   * @param isRepeated this process is replaying a request whose address was checked on arrival
   */
  admit(
    caller: Principal,
    read: () => RegisterInput,
    register: (input: RegisterInput) => InstanceRecord,
    isRepeated = false,
  ): InstanceRecord {
    try {
      const input = { machine: this.places.of(caller.peer).machine, ...read() };
      const { namespace, service } = input.instance;
      if (!isRepeated) this.checkCanAuthorize(caller);
      this.#check(caller, { verb: "register", namespace, service });
      if (!isRepeated) this.checkNotImported(serviceKey(namespace, service));
      if (!isRepeated) this.places.registers(caller.peer, input.instance.registrationId);
      return register(this.rights.rules ? this.#owned(caller, input, isRepeated) : input);
    } catch (error) {
      if (error instanceof MeshError) this.#options.refusals.add(error.code);
      throw error;
    }
  }

  /** @param action describes a change in the audit log, and must not include its content */
  allow(
    caller: Principal,
    verb: PermissionVerb,
    key: ServiceKey,
    action?: string,
    kind?: string,
  ): void {
    this.checkCanAuthorize(caller);
    this.#check(caller, { verb, ...splitServiceKey(key), ...(kind && { kind }) }, action);
  }

  /** Authorizes `verb` on all services of one namespace, or of all namespaces if `namespace` is `""`. */
  allowAll(caller: Principal, verb: PermissionVerb, namespace = "", action?: string): void {
    this.checkCanAuthorize(caller);
    this.#check(caller, { verb, namespace: namespace || "*", service: "*" }, action);
  }

  /** Authorizes `verb` on one instance, including the check of its owner. */
  allowInstance(
    caller: Principal,
    verb: PermissionVerb,
    lease: LeaseKey,
    action: string = verb,
  ): void {
    const record = this.rights.rules && this.#options.replica.registry.find(lease);
    if (record !== undefined && this.may(caller, verb, lease.service))
      this.rights.checkOwner(caller, verb, record);
    this.allow(caller, verb, lease.service, `${action} ${lease.instanceId}`);
  }

  isExternal(key: ServiceKey): boolean {
    return isOnlyExternal(this.#options.discovery.find(key));
  }

  /** @throws MeshError INVALID_ARGUMENT for an external service, unless it also has instances, which must stay removable */
  checkNotExternal(key: ServiceKey): void {
    if (!this.isExternal(key)) return;
    throw new MeshError(
      "INVALID_ARGUMENT",
      `${key} is an ExternalService, and this command applies only to registered instances; change the endpoints or their weights in the resource`,
    );
  }

  /** @throws MeshError INVALID_ARGUMENT for an import, which is read-only, and which a local instance would hide */
  checkNotImported(key: ServiceKey): void {
    const { regions, knowledge } = this.#options;
    const imported = splitImportKey(key);
    if (imported === undefined || regions.imports.find(key) === undefined) return;
    // An older local service keeps its name, and this replica may not have heard of that service yet.
    if (!knowledge.knowsAllNames) return;
    throw new MeshError(
      "INVALID_ARGUMENT",
      `${key} is a read-only import; change the instances of ${imported.service} in the region ${imported.region}`,
    );
  }

  /** @throws MeshError NOT_SYNCED while this replica may lack data that would deny the caller access */
  checkCanAuthorize(caller: Principal): void {
    const why = this.#options.authorizer?.whyUnsure?.(caller);
    if (why !== undefined) throw cannotVerifyCallerError(why);
  }

  /** Call before serving routing data. @throws MeshError NOT_SYNCED while this replica lacks resources */
  checkResources(): void {
    this.#options.resources.checkWhole();
  }

  /** Records a failed join in the audit log. Joining itself requires no right. */
  refusedJoin(peer: string, why: string): void {
    const caller = { identity: "anonymous", holder: undefined, peer };
    this.rights.audit.refused({ ...caller, verb: "join", target: "*" }, why);
  }

  /** Like `allow`, but returns the error, for a stream that stays open after a denial. */
  refusal(caller: Principal, verb: PermissionVerb, key: ServiceKey): MeshError | undefined {
    try {
      this.allow(caller, verb, key);
      return undefined;
    } catch (error) {
      if (error instanceof MeshError) return error;
      throw error;
    }
  }

  /** Whether `rights` allows the action, without counting or logging it. @param key omitted for all services */
  may(caller: Principal, verb: PermissionVerb, key = "*/*" as ServiceKey): boolean {
    return this.rights.judge(caller, { verb, ...splitServiceKey(key) }).isAllowed;
  }

  /**
   * Opens a stream that is authorized again when rights change.
   * @returns the session, and a function to call when the stream has closed
   */
  hold<Session>(
    stream: AuthorizedStream,
    open: () => Session,
    isCounted = true,
  ): [session: Session, release: () => void] {
    if (isCounted) this.checkCanAuthorize(stream.caller);
    const release = this.rights.hold(stream, isCounted);
    try {
      return [open(), release];
    } catch (error) {
      release();
      throw error;
    }
  }

  #owned(caller: Principal, input: RegisterInput, isRepeated: boolean): RegisterInput {
    const { instance } = input;
    const service = serviceKey(instance.namespace, instance.service);
    if (!isRepeated) this.rights.checkAddress(caller, service, instance.address);
    const place = { service, instanceId: instance.id, registrationId: "" } as const;
    const present = this.#options.replica.registry.find(place);
    // Skip the owner check for a suspect instance, which could otherwise block its instance id for up to a day.
    if (present?.isSuspect === false) this.rights.checkOwner(caller, "register", present);
    const registeredBy = this.rights.claim(caller, service, present);
    return registeredBy ? { ...input, instance: { ...instance, registeredBy } } : input;
  }

  #check(
    caller: Principal,
    request: PermissionRequest & { readonly verb: PermissionVerb },
    action?: string,
  ): void {
    const { verb, namespace, service } = request;
    const refusal = this.#options.authorizer?.refusal(caller, verb, namespace, service);
    if (refusal !== undefined) {
      throw new MeshError("PERMISSION_DENIED", refusal, {
        info: { verb, namespace, service, principal: caller.name },
      });
    }
    this.rights.check(caller, request, action);
  }
}
