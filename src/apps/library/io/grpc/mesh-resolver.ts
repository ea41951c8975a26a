import { type ChannelOptions, experimental } from "@grpc/grpc-js";
import type { ChannelService } from "../../../../proxy/upstream/channel-balancing.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { MeshResolution } from "./mesh-balancer-config.ts";
import type { MeshRegistry, RegisteredMesh } from "./mesh-registry.ts";
import { meshConfigSelector } from "./mesh-selector.ts";
import { meshServiceConfig } from "./mesh-service-config.ts";
import { authorityOf, type MeshTarget, parseMeshTarget } from "./mesh-target.ts";

/**
 * Resolves a target to its mesh and service, and reports the result to the channel. It does not report endpoints: the
 * balancer gets them directly from the service, before the update is acknowledged to the control plane.
 *
 * idle --updateResolution--> no mesh <--opened, closed--> waiting --first update--> known
 * `destroy` returns to idle from any state.
 */
class MeshResolver implements experimental.Resolver {
  readonly #registry: MeshRegistry;
  readonly #target: MeshTarget;
  readonly #listener: experimental.ResolverListener;
  readonly #options: ChannelOptions;
  #stop: (() => void) | undefined;
  #mesh: RegisteredMesh | undefined;
  #service: ChannelService | undefined;

  constructor(
    registry: MeshRegistry,
    target: MeshTarget,
    listener: experimental.ResolverListener,
    options: ChannelOptions,
  ) {
    this.#registry = registry;
    this.#target = target;
    this.#listener = listener;
    this.#options = options;
  }

  /** Starts resolving. Updates are pushed afterwards, so further calls do nothing. */
  updateResolution(): void {
    if (this.#stop !== undefined) return;
    const stop = this.#registry.subscribe(() => this.#lookUp());
    this.#stop = stop;
    // gRPC requires that the listener is not called before this method returns.
    process.nextTick(() => {
      if (this.#stop === stop) this.#lookUp();
    });
  }

  /** Called when the channel closes or goes idle. An idle channel may call `updateResolution` again. */
  destroy(): void {
    this.#stop?.();
    this.#stop = undefined;
    this.#leave();
  }

  /** Finds the target's mesh. Keeps the current mesh while it is open, even if other meshes open later. */
  #lookUp(): void {
    if (this.#mesh?.isOpen) return;
    this.#leave();
    const found = this.#registry.find(this.#target.mesh);
    if ("problem" in found) {
      this.#answer({ failure: found });
      return;
    }
    const { namespace, service: name } = this.#target;
    let service: ChannelService | undefined;
    try {
      service = found.services.open(namespace, name);
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      this.#answer({ failure: { problem: error.message, isFinal: true } });
      return;
    }
    if (service === undefined) {
      const problem = `the mesh cannot watch ${name} too: it holds as many services as it may`;
      this.#answer({ failure: { problem, isFinal: true } });
      return;
    }
    this.#mesh = found;
    this.#service = service;
    const stop = service.subscribe(() => {
      if (service.state === "known") stop();
      this.#report(service);
    });
    this.#report(service);
  }

  #report(service: ChannelService): void {
    if (service.state === "waiting") return;
    if (service.state === "known") {
      const { retryUnavailable: retries = false, dialer } = this.#mesh ?? {};
      this.#answer({ service, retries, dialer });
      return;
    }
    const problem = `no control plane has said yet which endpoints ${service.key} has: check that one runs at the address that Mesh.connect was given`;
    this.#answer({ failure: { problem, isFinal: false } });
  }

  #answer(plan: MeshResolution): void {
    const config = meshServiceConfig(plan, this.#options);
    const { statusOrFromValue, CHANNEL_ARGS_CONFIG_SELECTOR_KEY: SELECTOR } = experimental;
    const host = this.#options["grpc.default_authority"] ?? authorityOf(this.#target);
    const attributes =
      "service" in plan
        ? { [SELECTOR]: meshConfigSelector(plan.service, host, config.methodConfig) }
        : {};
    this.#listener(statusOrFromValue([]), attributes, statusOrFromValue(config), "");
  }

  #leave(): void {
    this.#service?.close();
    this.#service = undefined;
    this.#mesh = undefined;
  }
}

type ResolverClass = Parameters<typeof experimental.registerResolver>[1];

/** Returns a resolver class bound to `registry`, because gRPC registers classes rather than instances. */
export function meshResolverClass(registry: MeshRegistry): ResolverClass {
  return class extends MeshResolver {
    static getDefaultAuthority(uri: experimental.GrpcUri): string {
      return authorityOf(parseMeshTarget(uri));
    }

    constructor(
      uri: experimental.GrpcUri,
      listener: experimental.ResolverListener,
      options: ChannelOptions,
    ) {
      super(registry, parseMeshTarget(uri), listener, options);
    }
  };
}
