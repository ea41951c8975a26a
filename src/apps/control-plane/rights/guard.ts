import { MeshError, type MeshErrorCode } from "../../../core/model/mesh-error.ts";
import { unsureOfCaller } from "../../../core/model/missing-service.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../../../core/model/names.ts";
import type { Tally } from "../../../core/model/tally.ts";
import type { RegisterInput } from "../../../core/registry/admission.ts";
import type { InstanceRecord } from "../../../core/registry/record.ts";
import type { LeaseKey, Registry } from "../../../core/registry/registry.ts";
import type { Authorizer, Principal, Verb } from "../../../ports/authorizer.ts";
import type { PermissionRequest } from "./core/rulebook.ts";
import type { JudgedStream, Rights } from "./rights.ts";

export interface GuardOptions {
  readonly rights: Rights;
  /** May refuse what `rights` allows. */
  readonly authorizer?: Authorizer;
  /** Counts refused registrations. */
  readonly refusals: Tally<MeshErrorCode>;
  readonly replica: { readonly registry: Pick<Registry, "find"> };
  readonly resources: { checkWhole(): void };
}

/** The checks that every request passes, whatever its protocol. Methods named `allow` throw MeshError. */
export class Guard {
  readonly rights: Rights;
  readonly #options: GuardOptions;

  constructor(options: GuardOptions) {
    this.rights = options.rights;
    this.#options = options;
  }

  /**
   * Registers one instance if its caller may, as the caller's own.
   * @param read parses the request; an error of `read` or `register` counts as a refusal
   * @param isRepeated by this process, for a request whose address was checked when it came
   */
  admit(
    caller: Principal,
    read: () => RegisterInput,
    register: (input: RegisterInput) => InstanceRecord,
    isRepeated = false,
  ): InstanceRecord {
    try {
      const input = read();
      const { namespace, service } = input.instance;
      if (!isRepeated) this.checkSure(caller);
      this.#check(caller, { verb: "register", namespace, service });
      return register(this.rights.rules ? this.#owned(caller, input, isRepeated) : input);
    } catch (error) {
      if (error instanceof MeshError) this.#options.refusals.add(error.code);
      throw error;
    }
  }

  /** @param action what the audit log says of a change, without any of its content */
  allow(caller: Principal, verb: Verb, key: ServiceKey, action?: string, kind?: string): void {
    this.checkSure(caller);
    this.#check(caller, { verb, ...splitServiceKey(key), ...(kind && { kind }) }, action);
  }

  /** For all services of one namespace, or of all namespaces with `""`. */
  allowAll(caller: Principal, verb: Verb, namespace = "", action?: string): void {
    this.checkSure(caller);
    this.#check(caller, { verb, namespace: namespace || "*", service: "*" }, action);
  }

  /** For one instance, which may belong to another identity. */
  allowInstance(caller: Principal, verb: Verb, lease: LeaseKey, action: string = verb): void {
    const record = this.rights.rules && this.#options.replica.registry.find(lease);
    if (record !== undefined && this.may(caller, verb, lease.service))
      this.rights.checkOwner(caller, verb, record);
    this.allow(caller, verb, lease.service, `${action} ${lease.instanceId}`);
  }

  /** @throws MeshError NOT_SYNCED while this replica may lack what would refuse the caller */
  checkSure(caller: Principal): void {
    const why = this.#options.authorizer?.whyUnsure?.(caller);
    if (why !== undefined) throw unsureOfCaller(why);
  }

  /** For a stream whose client routes by it. @throws MeshError NOT_SYNCED */
  checkResources(): void {
    this.#options.resources.checkWhole();
  }

  /** Joining needs no right, but its failures belong in the audit log. */
  refusedJoin(peer: string, why: string): void {
    const caller = { identity: "anonymous", holder: undefined, peer };
    this.rights.audit.refused({ ...caller, verb: "join", target: "*" }, why);
  }

  /** The refusal of `allow`, for a stream that goes on after it. */
  refusal(caller: Principal, verb: Verb, key: ServiceKey): MeshError | undefined {
    try {
      this.allow(caller, verb, key);
      return undefined;
    } catch (error) {
      if (error instanceof MeshError) return error;
      throw error;
    }
  }

  /** Whether `rights` allows it; nothing is counted or logged. @param key left out for all services */
  may(caller: Principal, verb: Verb, key = "*/*" as ServiceKey): boolean {
    return this.rights.judge(caller, { verb, ...splitServiceKey(key) }).isAllowed;
  }

  /**
   * Opens a stream that is judged again when rights change.
   * @returns the stream, and what to call when it has closed
   */
  hold<Session>(
    stream: JudgedStream,
    open: () => Session,
    isCounted = true,
  ): [session: Session, release: () => void] {
    if (isCounted) this.checkSure(stream.caller);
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
    // A silent instance may be kept for a day, and must not hold its id for so long.
    if (present?.isSuspect === false) this.rights.checkOwner(caller, "register", present);
    const registeredBy = this.rights.claim(caller, service, present);
    return registeredBy ? { ...input, instance: { ...instance, registeredBy } } : input;
  }

  #check(
    caller: Principal,
    request: PermissionRequest & { readonly verb: Verb },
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
