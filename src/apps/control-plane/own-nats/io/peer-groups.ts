import { createHash } from "node:crypto";
import type { JetStreamManager, NatsConnection } from "nats";
import { z } from "zod";
import { bucketStreamName } from "../../../../shared/nats/kv-bucket.ts";
import { MIN_COPIES, type RaftGroupStatus, type StreamCopy } from "../core/redundancy.ts";

/** The inactivity after which a Raft follower counts as outdated. Followers answer a heartbeat every second. */
const SILENT_NS = 2.5e9;

const ANSWER_WITHIN_MS = 2_000;

/** Source: nats-server, `getHashSize` in server/events.go. */
const ID_DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

const peer = z.object({
  name: z.string(),
  current: z.boolean(),
  offline: z.boolean().optional(),
  pending: z.boolean().optional(),
  active: z.number(),
  peer: z.string().optional(),
});

const led = z.object({ leader: z.string().min(1), replicas: z.array(peer).default([]) });

const jsz = z.object({ data: z.object({ meta_cluster: led }) });

const stream = z.object({
  name: z.string(),
  state: z.object({ messages: z.number(), last_seq: z.number() }),
});

const stores = z.object({
  data: z.object({
    account_details: z.array(z.object({ stream_detail: z.array(stream).default([]) })),
  }),
});

const removal = z.object({ error: z.object({ description: z.string() }).optional() });

const healthz = z.object({
  data: z.object({
    error: z.string().optional(),
    errors: z.array(z.object({ error: z.string(), consumer: z.string().optional() })).default([]),
  }),
});

type RaftGroupReport = z.infer<typeof led>;

/** Returns JetStream's meta group. Rejects while it has no leader. @param system a system account connection */
export async function fetchMetaGroup(system: NatsConnection): Promise<RaftGroupReport> {
  const answer = await ask(system, "$SYS.REQ.SERVER.PING.JSZ", { leader_only: true }).catch(
    () => undefined,
  );
  const { data } = jsz.safeParse(answer);
  if (data === undefined) throw new Error("the NATS servers have no leader");
  return data.data.meta_cluster;
}

/** Returns the errors that the connected server's health API reports. Consumers are ignored, because replicas recreate them. */
export async function fetchHealthErrors(system: NatsConnection): Promise<string[]> {
  const subject = `$SYS.REQ.SERVER.${system.info?.server_id}.HEALTHZ`;
  const { data } = healthz.parse(await ask(system, subject, { details: true }));
  const errors = data.errors.filter(({ consumer }) => !consumer).map(({ error }) => error);
  return data.error ? [data.error, ...errors] : errors;
}

/** Returns the servers of a bucket, and the configured number of copies. Rejects while the bucket has no leader. */
export async function bucketRaftGroup(
  { streams }: JetStreamManager,
  bucket: string,
): Promise<RaftGroupStatus & { readonly copies: number }> {
  const { cluster, config } = await streams.info(bucketStreamName(bucket));
  const { data } = led.safeParse(cluster);
  if (data === undefined) throw new Error(`the bucket ${bucket} has no leader`);
  const { size, current } = raftGroupStatusOf(data);
  return { size: Math.max(size, MIN_COPIES), current, copies: config.num_replicas };
}

/** Returns each named server's copy of a bucket. Servers that do not respond are omitted. */
export async function fetchStreamCopies(
  system: NatsConnection,
  names: readonly string[],
  bucket: string,
): Promise<StreamCopy[]> {
  const copyAt = async (name: string): Promise<StreamCopy[]> => {
    const request = { server_name: name, accounts: true, streams: true };
    const answer = await ask(system, "$SYS.REQ.SERVER.PING.JSZ", request).catch(() => undefined);
    return (stores.safeParse(answer).data?.data.account_details ?? [])
      .flatMap((account) => account.stream_detail)
      .filter((one) => one.name === bucketStreamName(bucket))
      .map(({ state }) => ({ name, messages: state.messages, lastRevision: state.last_seq }));
  };
  return (await Promise.all(names.map(copyAt))).flat();
}

export function raftGroupStatusOf({ leader, replicas }: RaftGroupReport): RaftGroupStatus {
  const current = replicas.filter(
    (one) =>
      one.current && !one.offline && !one.pending && one.active > 0 && one.active < SILENT_NS,
  );
  return { size: replicas.length + 1, current: [leader, ...current.map(({ name }) => name)] };
}

/** Removes one former server from JetStream, which then rebalances. @returns the removed server's name, if any */
export async function removeFormerNatsServer(
  system: NatsConnection,
  { replicas }: RaftGroupReport,
  endedNames: readonly string[],
): Promise<string | undefined> {
  // A leader that has never seen a server knows only its id.
  const name = endedNames.find((ended) => replicas.some((one) => one.peer === idOf(ended)));
  if (name === undefined) return undefined;
  const request = { peer: name, peer_id: idOf(name) };
  const { error } = removal.parse(await ask(system, "$JS.API.SERVER.REMOVE", request));
  if (error !== undefined) throw new Error(`NATS does not remove ${name}: ${error.description}`);
  return name;
}

function idOf(name: string): string {
  const hash = createHash("sha256").update(name).digest().subarray(0, 8);
  return [...hash].map((byte) => ID_DIGITS[byte % ID_DIGITS.length]).join("");
}

async function ask(system: NatsConnection, subject: string, request: object): Promise<unknown> {
  const payload = Buffer.from(JSON.stringify(request));
  return (await system.request(subject, payload, { timeout: ANSWER_WITHIN_MS })).json();
}
