/** Calls with known answers, so that any loss is noticed. */
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { ANY_SIZE, ECHO_METHODS } from "./echo-methods.ts";
import { HOST } from "./subject.ts";

/** Generous for a busy machine; a call that takes longer counts as lost. */
const DEADLINE_MS = 60_000;

/** Interval of a stream's messages. */
const TALK_INTERVAL_MS = 1_000;

/** A client with its own connection. */
export function echoClient(address: string): Client {
  return new Client(address, credentials.createInsecure(), {
    "grpc.default_authority": HOST,
    "grpc.use_local_subchannel_pool": 1,
    ...ANY_SIZE,
  });
}

/** Makes one unary call. @returns the problem, or `""`. */
export function echoes(client: Client, message: Buffer): Promise<string> {
  const { path, requestSerialize, responseDeserialize } = ECHO_METHODS.unary;
  return new Promise((resolve) => {
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      message,
      new Metadata(),
      { deadline: Date.now() + DEADLINE_MS },
      (error, answer) => {
        if (error !== null) resolve(error.message);
        else resolve(answer?.equals(message) ? "" : "another answer than the message");
      },
    );
  });
}

/** Keeps a stream busy until `isOver`, and then ends it. @returns the problem, or `""`. */
export function holdsStream(client: Client, isOver: AbortSignal): Promise<string> {
  const { path, requestSerialize, responseDeserialize } = ECHO_METHODS.stream;
  const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  let said = 0;
  let heard = 0;
  const talk = (): void => {
    stream.write(Buffer.from(String(said++)));
  };
  talk();
  const timer = setInterval(talk, TALK_INTERVAL_MS);
  return new Promise((resolve) => {
    const finish = (reason: string): void => {
      clearInterval(timer);
      resolve(reason);
    };
    isOver.addEventListener("abort", () => {
      clearInterval(timer);
      stream.end();
      setTimeout(finish, DEADLINE_MS, "the stream did not end").unref();
    });
    stream.on("data", (message: Buffer) => {
      if (message.toString() === String(heard)) heard++;
    });
    stream.on("error", (error) => finish(error.message));
    stream.on("end", () => {
      if (!isOver.aborted) finish("the stream ended early");
      else finish(heard === said ? "" : "the stream lost messages");
    });
  });
}
