import type { ControlPlaneApi } from "../api/control-plane-api.ts";
import type { EndpointWatch } from "./endpoint-watch.ts";

/** Sends unary calls to the replica that a watch is connected to, so that the watch sees their effect quickly. */
export class WatchedReplica {
  readonly #watch: EndpointWatch;
  readonly #open: (address: string) => ControlPlaneApi;
  #opened: { readonly address: string; readonly api: ControlPlaneApi } | undefined;

  constructor(watch: EndpointWatch, open: (address: string) => ControlPlaneApi) {
    this.#watch = watch;
    this.#open = open;
  }

  /** `undefined` while the watch is not connected. */
  get api(): ControlPlaneApi | undefined {
    const { isConnected, address } = this.#watch.state;
    if (!isConnected) return undefined;
    if (this.#opened?.address !== address) {
      this.close();
      this.#opened = { address, api: this.#open(address) };
    }
    return this.#opened.api;
  }

  close(): void {
    this.#opened?.api.close();
  }
}
