/** A JetStream bucket as JSON, which unlike NATS' own files is independent of the NATS version. */
import { headers, type NatsConnection, type StreamConfig } from "nats";

export interface BucketDump {
  readonly config: StreamConfig;
  /** The messages in sequence order. Sequence numbers begin at 1 and have no gaps. */
  readonly messages: readonly {
    readonly subject: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly value: string;
  }[];
}

export async function dumpBucket(connection: NatsConnection, bucket: string): Promise<BucketDump> {
  const { streams } = await connection.jetstreamManager();
  const { config, state } = await streams.info(`KV_${bucket}`);
  const messages = [];
  for (let seq = state.first_seq; seq <= state.last_seq; seq++) {
    const message = await streams.getMessage(config.name, { seq });
    const pairs = message.header.keys().map((name) => [name, message.header.get(name)]);
    messages.push({
      subject: message.subject,
      headers: Object.fromEntries(pairs),
      value: message.string(),
    });
  }
  return { config, messages };
}

export async function loadBucket(connection: NatsConnection, dump: BucketDump): Promise<void> {
  await (await connection.jetstreamManager()).streams.add(dump.config);
  for (const message of dump.messages) await publishDumpedMessage(connection, message);
}

export async function publishDumpedMessage(
  connection: NatsConnection,
  message: BucketDump["messages"][number],
): Promise<void> {
  const sent = headers();
  for (const [name, value] of Object.entries(message.headers)) sent.set(name, value);
  await connection
    .jetstream()
    .publish(message.subject, Buffer.from(message.value), { headers: sent });
}
