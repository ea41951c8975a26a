import type { CloseEvent, ConnectionMeter } from "../../telemetry/core/connection-meter.ts";
import type { ConnectionUser, RequestCarrier } from "../connections/endpoint-connection.ts";
import type { Http1ExchangeClient } from "./exchange-client.ts";

/** Copies bytes between a client and an endpoint after an upgrade, until both have closed or the idle timeout passes. */
export class UpgradeTunnel implements ConnectionUser {
  readonly meter: ConnectionMeter;
  /** Whether bytes for the endpoint are queued, because the endpoint is not reading. */
  isBlocked = false;
  readonly #client: Http1ExchangeClient;
  readonly #connection: RequestCarrier;
  readonly #ended: () => void;
  #isOpen = true;

  /** @param ended is called once, when the endpoint's connection is closed. */
  constructor(
    client: Http1ExchangeClient,
    connection: RequestCarrier,
    meter: ConnectionMeter,
    ended: () => void,
  ) {
    this.meter = meter;
    this.#client = client;
    this.#connection = connection;
    this.#ended = ended;
    connection.user = this;
    connection.upgraded?.();
    client.timer.start(client.idleTimeoutMs);
  }

  /** Forwards bytes from the client to the endpoint. */
  send(bytes: Buffer): void {
    this.meter.sent(bytes);
    this.#client.timer.start(this.#client.idleTimeoutMs);
    this.isBlocked = !this.#connection.write("", bytes);
  }

  received(bytes: Buffer): boolean {
    this.meter.received(bytes);
    this.#client.timer.start(this.#client.idleTimeoutMs);
    this.#client.write("", bytes);
    return !this.#client.isBlocked;
  }

  drained(): void {
    this.isBlocked = false;
    this.#client.resume();
  }

  clientDrained(): void {
    this.#connection.resume();
  }

  endpointEnded(): void {
    this.meter.closing("instance");
    this.#client.end();
  }

  closed(error?: Error): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.meter.closing(error === undefined ? "instance" : "reset");
    this.#ended();
    // After an error, abort the client's connection, so that the client does not see a normal end.
    if (error === undefined) this.#client.close();
    else this.#client.cut(true);
  }

  clientEnded(): void {
    this.meter.closing("client");
    this.#connection.end();
  }

  /** Closes both connections immediately, after a client disconnect or an idle timeout. */
  cut(event: CloseEvent): void {
    this.meter.closing(event);
    this.#connection.destroy();
    this.closed();
  }
}
