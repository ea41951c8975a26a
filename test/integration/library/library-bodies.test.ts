import { PassThrough, Readable, Stream } from "node:stream";
import { request, FormData as UndiciForm, Request as UndiciRequest } from "undici";
import { expect, test } from "vitest";
import {
  aMeshWithServices,
  type EchoedRequest,
  echoRequest,
} from "../../support/mesh/mesh-service.ts";

const URL_OF_ECHO = "http://echo.weir/";
const POST = { method: "POST" };

/** A request body as the service received it. A body without a length was sent with chunked encoding. */
type ReceivedBody = readonly [type: string | undefined, length: string | undefined, text: string];

function receivedBodyOf({ headers, body }: EchoedRequest): ReceivedBody {
  const { "content-type": type, "content-length": length } = headers;
  if (length !== undefined) expect(Number(length)).toBe(Buffer.byteLength(body));
  // Normalize the form: the boundary is random.
  const boundary = /boundary=(.*)/.exec(type ?? "")?.[1] ?? "no boundary";
  const text = body.replaceAll(boundary, "B").replaceAll("\r\n", "|");
  return [type?.replace(boundary, "B").toLowerCase(), length && "known", text];
}

const TEXT = "text/plain;charset=utf-8";
const PARAMETERS = "application/x-www-form-urlencoded;charset=utf-8";
const FORM = "multipart/form-data; boundary=b";
const FORM_TEXT =
  '--B|Content-Disposition: form-data; name="note"||zwölf|' +
  '--B|Content-Disposition: form-data; name="file"; filename="a.txt"|' +
  "Content-Type: text/css||hello|--B--|";

function filled<T extends FormData | UndiciForm>(form: T): T {
  form.append("note", "zwölf");
  form.append("file", new File(["hello"], "a.txt", { type: "text/css" }));
  return form;
}

const bytes = new TextEncoder().encode("hello");
const chunks = () => new Blob(["hello"]).stream();
const ended = () => {
  const stream = new PassThrough();
  stream.end("hello");
  return stream;
};

/** A legacy stream, as before Node 4: it has events and `pipe`, but is not iterable. */
function oldStream(): Stream {
  const stream = Object.assign(new Stream(), { readable: true, pause() {}, resume() {} });
  setImmediate(() => {
    stream.emit("data", Buffer.from("hello"));
    stream.emit("end");
  });
  return stream;
}

test("fetch sends each kind of body with its type and its length", async () => {
  const mesh = await aMeshWithServices({ echo: echoRequest });
  const kinds: readonly [string, RequestInit, ReceivedBody][] = [
    ["text", { body: "zwölf" }, [TEXT, "known", "zwölf"]],
    ["no text", { body: "" }, [TEXT, "known", ""]],
    ["nothing", {}, [undefined, "known", ""]],
    [
      "parameters",
      { body: new URLSearchParams({ a: "ä b" }) },
      [PARAMETERS, "known", "a=%C3%A4+b"],
    ],
    ["a form", { body: filled(new FormData()) }, [FORM, "known", FORM_TEXT]],
    [
      "a form of undici",
      { body: filled(new UndiciForm()) as unknown as FormData },
      [FORM, "known", FORM_TEXT],
    ],
    ["a blob", { body: new Blob(["hello"]) }, [undefined, "known", "hello"]],
    [
      "a blob of a type",
      { body: new Blob(["a"], { type: "text/css" }) },
      ["text/css", "known", "a"],
    ],
    ["bytes", { body: bytes }, [undefined, "known", "hello"]],
    ["a part of bytes", { body: bytes.subarray(1, 3) }, [undefined, "known", "el"]],
    ["a buffer", { body: bytes.buffer }, [undefined, "known", "hello"]],
    ["a view", { body: new DataView(bytes.buffer, 1) }, [undefined, "known", "ello"]],
    ["a stream", { body: chunks(), duplex: "half" }, [undefined, undefined, "hello"]],
    [
      "a type of its own",
      { body: "{}", headers: { "Content-Type": "a/b" } },
      ["a/b", "known", "{}"],
    ],
  ];
  for (const [kind, init, expected] of kinds) {
    const answer = await mesh.fetch(URL_OF_ECHO, { ...POST, ...init });
    expect(receivedBodyOf((await answer.json()) as EchoedRequest), kind).toEqual(expected);
  }
});

test("mesh.fetch accepts a native or undici Request, as the input, as the options, or with overriding options", async () => {
  const mesh = await aMeshWithServices({ echo: echoRequest });
  const init = { method: "PUT", headers: { "x-a": "1" }, body: "one item" };
  const made = () => new Request(`${URL_OF_ECHO}a?b`, init);
  const another = () => new UndiciRequest(`${URL_OF_ECHO}a?b`, init) as unknown as Request;
  const answers: readonly [string, Response, ReceivedBody][] = [
    ["of the platform", await mesh.fetch(made()), [TEXT, "known", "one item"]],
    ["of undici", await mesh.fetch(another()), [TEXT, "known", "one item"]],
    // Like the native fetch, mesh.fetch reads the body as a stream when a Request is passed as options.
    ["as options", await mesh.fetch(made().url, made()), [TEXT, undefined, "one item"]],
    [
      "of undici as options",
      await mesh.fetch(made().url, another()),
      [TEXT, undefined, "one item"],
    ],
    ["with a body", await mesh.fetch(made(), { body: "another" }), [TEXT, "known", "another"]],
  ];
  for (const [kind, answer, expected] of answers) {
    const seen = (await answer.json()) as EchoedRequest;
    expect(seen, kind).toMatchObject({ method: "PUT", url: "/a?b", headers: { "x-a": "1" } });
    expect(receivedBodyOf(seen), kind).toEqual(expected);
  }
});

test("undici's request sends each kind of body with its type and its length", async () => {
  const mesh = await aMeshWithServices({ echo: echoRequest });
  type Options = NonNullable<Parameters<typeof request>[1]>;
  const kinds: readonly [string, () => unknown, ReceivedBody][] = [
    ["text", () => "zwölf", [undefined, "known", "zwölf"]],
    ["parameters", () => new URLSearchParams({ a: "ä b" }), [PARAMETERS, "known", "a=%C3%A4+b"]],
    ["a form", () => filled(new FormData()), [FORM, "known", FORM_TEXT]],
    ["a form of undici", () => filled(new UndiciForm()), [FORM, "known", FORM_TEXT]],
    ["a blob of a type", () => new Blob(["a"], { type: "text/css" }), ["text/css", "known", "a"]],
    ["bytes", () => bytes, [undefined, "known", "hello"]],
    ["a stream", () => Readable.from([bytes]), [undefined, undefined, "hello"]],
    ["a stream that has all it will have", ended, [undefined, "known", "hello"]],
    ["a stream of the platform", chunks, [undefined, undefined, "hello"]],
    ["an old stream", oldStream, [undefined, undefined, "hello"]],
    ["texts", () => ["hel", "lo"], [undefined, undefined, "hello"]],
  ];
  for (const [kind, body, expected] of kinds) {
    const { dispatcher } = mesh;
    const options = { dispatcher, method: "POST", body: body() } as Options;
    const answer = await request(URL_OF_ECHO, options);
    expect(receivedBodyOf((await answer.body.json()) as EchoedRequest), kind).toEqual(expected);
  }
});

test("a stream body is sent with the caller's Content-Length", async () => {
  const mesh = await aMeshWithServices({ echo: echoRequest });
  const headers = { "content-length": "5" };
  const { dispatcher } = mesh;
  const body = Readable.from([bytes]);
  const sent = await request(URL_OF_ECHO, { dispatcher, method: "POST", headers, body });
  expect(receivedBodyOf((await sent.body.json()) as EchoedRequest)).toEqual([
    undefined,
    "known",
    "hello",
  ]);
  const answer = await mesh.fetch(URL_OF_ECHO, {
    ...POST,
    headers,
    body: chunks(),
    duplex: "half",
  });
  expect(receivedBodyOf((await answer.json()) as EchoedRequest)).toEqual([
    undefined,
    "known",
    "hello",
  ]);
});
