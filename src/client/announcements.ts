import type { Clock } from "../ports/clock.ts";
import type { LocalRegistration } from "./local-registration.ts";

/** Replicas confirm changes once a second. */
const ASK_EVERY_MS = 200;

/** In an outage the session's own beats are enough. */
const QUICK_ASKS = 15;

export interface AnnouncementsOptions {
  readonly clock: Clock;
  /** Sends a beat, which is reported by `beatSent` as any other. */
  readonly beat: () => void;
  readonly onAnnounced: (entry: LocalRegistration) => void;
}

/** Finds out when the other replicas have a session's healthy instances: the server says so in its response to each beat. */
export class Announcements {
  readonly #options: AnnouncementsOptions;
  /** With the number of beats that were sent before its last change: responses to those say nothing about it. */
  readonly #waiting = new Map<LocalRegistration, number>();
  #sent = 0;
  #answered = 0;
  #asksLeft = 0;
  #cancelAsk: (() => void) | undefined;

  constructor(options: AnnouncementsOptions) {
    this.#options = options;
  }

  /** The session has been sent that the instance is healthy. */
  expect(entry: LocalRegistration): void {
    this.#waiting.set(entry, this.#sent);
    this.#asksLeft = QUICK_ASKS;
    this.#askIn(0);
  }

  /** A server has accepted it. One that waits already has become healthy since it was sent. */
  registered(entry: LocalRegistration, isUnannounced: boolean): void {
    if (entry.isAnnounced || entry.health !== "healthy" || this.#waiting.has(entry)) return;
    if (isUnannounced) this.expect(entry);
    else entry.isAnnounced = true;
  }

  forget(entry: LocalRegistration): void {
    this.#waiting.delete(entry);
  }

  beatSent(): void {
    this.#sent++;
  }

  beatAnswered(isUnannounced: boolean): void {
    this.#answered++;
    for (const [entry, sent] of this.#waiting) {
      if (isUnannounced || this.#answered <= sent) continue;
      this.#waiting.delete(entry);
      this.#options.onAnnounced(entry);
    }
    if (this.#waiting.size > 0 && this.#asksLeft-- > 0) this.#askIn(ASK_EVERY_MS);
  }

  sessionLost(): void {
    this.#waiting.clear();
    [this.#sent, this.#answered] = [0, 0];
    this.#cancelAsk?.();
    this.#cancelAsk = undefined;
  }

  #askIn(delayMs: number): void {
    this.#cancelAsk ??= this.#options.clock.after(delayMs, () => {
      this.#cancelAsk = undefined;
      this.#options.beat();
    });
  }
}
