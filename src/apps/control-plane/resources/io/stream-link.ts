import {
  disconnectedProblem,
  explainJetStreamError,
  type JetStreamProblem,
  onNatsAccessDenied,
} from "../../../../shared/nats/jetstream-trouble.ts";
import { dialNats, type NatsDialOptions } from "../../../../shared/nats/nats-dial.ts";
import { NatsLink } from "../../../../shared/nats/nats-link.ts";
import { serversToDial } from "../../../../shared/nats/nats-settings.ts";
import type { BucketStream } from "../bucket-stream.ts";
import { openNatsStream, type StreamOptions } from "./nats-stream.ts";

/** Subjects that only storage cleanup needs. Writes work without them, and the cleanup reports its own errors. */
const FOR_ROOM = /^\$JS\.API\.STREAM\.(UPDATE|PURGE|MSG\.DELETE)\./;

export interface StreamEvents {
  /** Called for each new connection. If it rejects, another connection is tried. */
  ready(stream: BucketStream): Promise<void>;
  lost(trouble: JetStreamProblem): void;
  failed(trouble: JetStreamProblem): void;
  forbidden(trouble: JetStreamProblem): void;
}

/** Maintains a connection to the stream until `close`. No event fires before this function returns. */
export type StreamLink = (events: StreamEvents) => { close(): Promise<void> };

/** @throws MeshError INVALID_ARGUMENT */
export function natsStreamLink(options: NatsDialOptions & StreamOptions): StreamLink {
  const servers = serversToDial(options);
  return (events) => {
    /** Why the last connection was unusable. Kept until the `problem` event reports that the connection ended. */
    let unusable: JetStreamProblem | undefined;
    const link = new NatsLink({
      servers,
      dial: (server) => dialNats(server, options),
      clock: options.clock,
      random: options.random,
      events: {
        async ready(connection) {
          let isReady = false;
          onNatsAccessDenied(connection, (trouble, subject) => {
            if (FOR_ROOM.test(subject)) return;
            events.forbidden(trouble);
            if (!isReady) unusable = trouble;
          });
          try {
            const now = { ...options, ...options.live?.() };
            await events.ready(await openNatsStream(connection, now));
            isReady = true;
            unusable = undefined;
          } catch (error) {
            unusable ??= explainJetStreamError(error);
            throw error;
          }
        },
        lost: (_connection, problem) => events.lost(disconnectedProblem(problem)),
        replaced: () => undefined,
        problem(problem) {
          events.failed(unusable ?? disconnectedProblem(problem));
          unusable = undefined;
        },
        // `ready` handles NATS permission errors, because such an error can keep a connection from becoming ready.
        denied: () => undefined,
      },
    });
    link.start();
    return link;
  };
}
