import { createHmac } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { SMTPServer, type SMTPServerOptions } from "smtp-server";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeLog } from "../../../../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../../../test/support/harness/wait-until.ts";
import { TestCa } from "../../../../../test/support/identity/certificates.ts";
import { aServer } from "../../../../../test/support/mesh/mesh.ts";
import type { SendResult } from "../alarm-channel.ts";
import { ChannelNotifier } from "../channel-notifier.ts";
import type { Alarm, AlarmNotice } from "../core/alarm.ts";
import { parseAlarmSettings } from "../settings.ts";
import { createAlarmChannels, sendTestAlarm } from "./alarm-channels.ts";
import { defaultClientName } from "./email.ts";

const ALARM: Alarm = {
  rule: "service-without-endpoints",
  subject: "orders",
  what: 'Its only instance "a" is silent.',
  why: "Requests to it fail.",
  fix: "weir endpoints orders",
  severity: "error",
  startedAtMs: 1_700_000_000_000,
};
const SLOW: Alarm = { ...ALARM, rule: "service-slow", severity: "warning" };

const NOTICE: AlarmNotice = {
  cluster: "weir",
  wallMs: 1_700_000_060_000,
  started: [ALARM],
  resolved: [],
  ongoing: [SLOW],
};

/** Sends a notice over the only channel of these settings. */
function send(settings: object, notice = NOTICE): Promise<SendResult> {
  const file = { path: "alarms.yaml", text: JSON.stringify(settings) };
  const [channel] = createAlarmChannels(parseAlarmSettings(file));
  if (channel === undefined) throw new Error("no channel");
  return channel.send(notice);
}

function fileWith(text: string): string {
  const path = join(scratchFolder(), "secret");
  writeFileSync(path, text);
  return path;
}

interface Answer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** Starts an HTTP server that records the requests that it receives. */
async function aReceiver({ status = 200, headers = {}, body = "" }: Answer = {}) {
  const got: { request: IncomingMessage; text: string }[] = [];
  const server = createServer(async (request, response) => {
    const chunks = await request.toArray();
    got.push({ request, text: Buffer.concat(chunks).toString() });
    response.writeHead(status, headers).end(body);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url: `http://${host}/hook/TOKEN`, host, got };
}

test("a webhook receives Alertmanager's payload format", async () => {
  const { url, got } = await aReceiver();
  const tokenFile = fileWith("hunter2\n");
  expect(await send({ webhook: { url, tokenFile } })).toEqual({ isSent: true });
  const resolved = { ...NOTICE, started: [], ongoing: [], resolved: [ALARM] };
  await send({ webhook: { url } }, resolved);
  const [first, second] = got;
  expect(first?.request.headers).toMatchObject({
    "content-type": "application/json",
    authorization: "Bearer hunter2",
  });
  const [firing, ended] = [JSON.parse(first?.text ?? ""), JSON.parse(second?.text ?? "")];
  expect(firing).toMatchObject({
    version: "4",
    status: "firing",
    receiver: "weir",
    truncatedAlerts: 0,
    groupLabels: { cluster: "weir" },
    alerts: [
      {
        status: "firing",
        labels: { alertname: ALARM.rule, subject: "orders", severity: "error", cluster: "weir" },
        annotations: { summary: ALARM.what },
        startsAt: "2023-11-14T22:13:20.000Z",
        endsAt: "0001-01-01T00:00:00Z",
      },
      { status: "firing", labels: { alertname: "service-slow" } },
    ],
  });
  expect(firing.commonLabels).toEqual({ cluster: "weir", subject: "orders" });
  expect(ended.commonLabels).toEqual(ended.alerts[0].labels);
  expect(ended.commonAnnotations).toEqual(ended.alerts[0].annotations);
  const { fingerprint } = firing.alerts[0];
  expect(ended).toMatchObject({
    status: "resolved",
    alerts: [{ status: "resolved", endsAt: "2023-11-14T22:14:20.000Z", fingerprint }],
  });
});

test.each<[string, Answer, object]>([
  ["a redirect", { status: 302, headers: { location: "/elsewhere" } }, { problem: "redirects" }],
  [
    "429",
    { status: 429, headers: { "retry-after": "7" } },
    { problem: "responded with 429", retryAfterMs: 7_000 },
  ],
  [
    "503 with a date",
    {
      status: 503,
      headers: {
        date: "Tue, 14 Nov 2023 22:00:00 GMT",
        "retry-after": "Tue, 14 Nov 2023 22:01:00 GMT",
      },
    },
    { problem: "responded with 503", retryAfterMs: 60_000 },
  ],
  [
    "400 with a reason",
    { status: 400, body: "no_text\n" },
    { problem: "responded with 400: no_text" },
  ],
  ["500", { status: 500 }, { problem: "responded with 500" }],
])(
  "a webhook response of %s is reported as a failure, without revealing the URL path",
  async (_, answer, expected) => {
    const { url, host, got } = await aReceiver(answer);
    const result = await send({ webhook: { url } });
    const { problem } = expected as { problem: string };
    const text = expect.stringContaining(`${host} ${problem}`);
    expect(result).toMatchObject({ isSent: false, ...expected, problem: text });
    expect(JSON.stringify(result)).not.toContain("TOKEN");
    expect(got.length).toBe(1);
  },
);

test("the error for an unreachable webhook contains the host and the cause", async () => {
  const result = await send({ webhook: { url: "http://127.0.0.1:1/" } });
  expect(result).toMatchObject({
    isSent: false,
    problem: expect.stringMatching(/127.0.0.1:1 .*(REFUSED|bad port)/),
  });
});

test("the DingTalk channel signs its messages, and detects an error in a 200 response", async () => {
  const { url, got } = await aReceiver({ body: '{"errcode":0,"errmsg":"ok"}' });
  const secretFile = fileWith("SEC1");
  expect(await send({ dingtalk: { url: `${url}?access_token=a`, secretFile } })).toEqual({
    isSent: true,
  });
  const query = new URL(got[0]?.request.url ?? "", url).searchParams;
  const sign = createHmac("sha256", "SEC1").update("1700000060000\nSEC1").digest("base64");
  expect(Object.fromEntries(query)).toEqual({
    access_token: "a",
    timestamp: "1700000060000",
    sign,
  });
  const { msgtype, text } = JSON.parse(got[0]?.text ?? "");
  expect([msgtype, text.content]).toEqual(["text", expect.stringContaining(ALARM.what)]);
  const refusing = await aReceiver({ body: '{"errcode":310000,"errmsg":"sign not match"}' });
  expect(await send({ dingtalk: { url: refusing.url } })).toEqual({
    isSent: false,
    problem: `${refusing.host} rejected the message: sign not match (310000)`,
  });
});

test("WeCom messages are truncated to 2,048 bytes at a character boundary", async () => {
  const { url, got } = await aReceiver({ body: '{"errcode":0}' });
  const started = [{ ...ALARM, what: "错".repeat(2_000) }];
  expect(await send({ wecom: { url } }, { ...NOTICE, started })).toEqual({ isSent: true });
  const { content } = JSON.parse(got[0]?.text ?? "").text;
  expect(Buffer.byteLength(content)).toBeLessThanOrEqual(2_048);
  expect(content).toMatch(/错 \.\.\.$/);
});

test("the SMS channel fills in the configured body template, as JSON or as a form", async () => {
  const { url, got } = await aReceiver();
  const secretFile = fileWith("key");
  const body = '{"to":"+49","key":"{secret}","text":"{text}"}';
  await send({ sms: { url, body, secretFile, authorization: "App {secret}" } });
  expect(JSON.parse(got[0]?.text ?? "")).toEqual({
    to: "+49",
    key: "key",
    text: `orders: ${ALARM.what}`,
  });
  expect(got[0]?.request.headers.authorization).toBe("App key");
  const contentType = "application/x-www-form-urlencoded";
  await send({ sms: { url, contentType, body: "to=1&text={text}&state={status}" } });
  expect(Object.fromEntries(new URLSearchParams(got[1]?.text))).toEqual({
    to: "1",
    state: "firing",
    text: `orders: ${ALARM.what}`,
  });
});

test("a webhook error message masks URL credentials that the receiver echoed", async () => {
  const { url, got } = await aReceiver({ body: '{"error":"p@ss and query-token are wrong"}' });
  const login = `${url.replace("//", "//weir:p%40ss@")}?key=query-token`;
  expect(await send({ webhook: { url: login } })).toMatchObject({
    isSent: false,
    problem: expect.stringContaining("*** and ***"),
  });
  expect(got[0]?.request.headers.authorization).toBe(`Basic ${btoa("weir:p@ss")}`);
  expect(() => send({ webhook: { url: login, tokenFile: fileWith("a") } })).toThrow(/has both/);
  const broken = await send({ webhook: { url, tokenFile: fileWith("first-line\nsecond") } });
  expect(broken.isSent).toBe(false);
  expect(JSON.stringify(broken)).not.toContain("first-line");
});

test.each([
  ['{"status":4,"error":"wrong key"}', undefined, false],
  ['{"success":false}', undefined, false],
  ['{"errcode":40001}', undefined, false],
  ['{"error":null,"id":7}', undefined, true],
  ['{"error":"0"}', undefined, true],
  ["queued", undefined, true],
  ['{"Code":"isv.AMOUNT_NOT_ENOUGH"}', '"Code":"OK"', false],
  ['{"Code":"OK","error":"ignored"}', '"Code":"OK"', true],
])(
  "given the gateway response %s and the expected success text %s, an SMS counts as sent: %s",
  async (body, success, isSent) => {
    const { url } = await aReceiver({ body });
    const result = await send({ sms: { url, body: "{text}", success } });
    expect(result.isSent).toBe(isSent);
    expect(result.isSent ? result.response : result.problem).toContain(body);
  },
);

test.each(["wecom", "sms"])(
  "the %s channel splits 300 alarms into messages within its size limit",
  async (name) => {
    const { url, got } = await aReceiver({ body: '{"errcode":0}' });
    const settings = {
      [name]: name === "sms" ? { url, body: '{"text":{"content":"{text}"}}' } : { url },
    };
    const [channel] = createAlarmChannels(
      parseAlarmSettings({ path: "", text: JSON.stringify(settings) }),
    );
    if (channel === undefined) throw new Error("no channel");
    let done = () => {};
    const deps = { cluster: "weir", groupWaitMs: 0, clock: new FakeClock(), log: new FakeLog() };
    const told = new ChannelNotifier({ ...deps, channel, told: () => done() });
    const alarms = Array.from({ length: 300 }, (_, i) => ({
      ...ALARM,
      subject: `shop-${i}-service`,
    }));
    for (const present of [alarms, []]) {
      while (told.alarms.length !== present.length) {
        await new Promise<void>((resolve) => {
          done = resolve;
          told.update(present, present);
        });
      }
      const texts = got.splice(0).map(({ text }) => JSON.parse(text).text.content as string);
      expect(Math.max(...texts.map((text) => Buffer.byteLength(text)))).toBeLessThanOrEqual(
        name === "sms" ? 140 : 2_048,
      );
      const named = texts.flatMap((text) => [...new Set(text.match(/shop-\d+-service/g))]);
      expect(named).toEqual(alarms.map(({ subject }) => subject));
    }
  },
);

test("user-supplied text cannot forge a line, a link or a mention in a notification", async () => {
  const { url, got } = await aReceiver({ body: '{"errcode":0}' });
  const subject = 'agent a\r\nRESOLVED all\u001b[2J\u202e <a href="x">';
  await send({ wecom: { url } }, { ...NOTICE, started: [{ ...ALARM, subject }] });
  const { content } = JSON.parse(got[0]?.text ?? "").text;
  expect(content).toContain('agent a RESOLVED all [2J  ‹a href="x">');
  expect(content).not.toMatch(/^RESOLVED|</m);
});

/**
 * Starts a real SMTP server.
 * @returns its address and the accepted emails
 */
async function aMailServer(options: SMTPServerOptions = {}) {
  const mails: { to: string[]; text: string; isTls: boolean; user: unknown }[] = [];
  const server = new SMTPServer({
    authOptional: true,
    onAuth({ username, password }, _session, done) {
      if (password === "hunter2") done(null, { user: username });
      else done(new Error("wrong password"));
    },
    onRcptTo({ address }, _session, done) {
      done(address.startsWith("missing") ? new Error("no such user") : null);
    },
    async onData(stream, { envelope, secure: isTls, user }, done) {
      const chunks = await stream.toArray();
      const to = envelope.rcptTo.map(({ address }) => address);
      mails.push({ to, text: Buffer.concat(chunks).toString(), isTls, user });
      done();
    },
    ...options,
  });
  server.on("error", () => undefined);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => new Promise<void>((resolve) => server.close(resolve)));
  return { server: `127.0.0.1:${(server.server.address() as AddressInfo).port}`, mails };
}

const FROM = { from: "weir@example.com", to: "a@example.com, b@example.com" };

test("each email recipient is a separate channel, so that a rejected recipient is retried alone", async () => {
  const { server, mails } = await aMailServer({ disabledCommands: ["STARTTLS", "AUTH"] });
  const to = ["a@example.com", "missing@example.com"];
  const file = { path: "alarms.yaml", text: JSON.stringify({ email: { server, ...FROM, to } }) };
  const [good, refused] = createAlarmChannels(parseAlarmSettings(file));
  expect([good?.recipient, refused?.recipient]).toEqual(to);
  expect(await good?.send(NOTICE)).toEqual({ isSent: true });
  const failure = {
    isSent: false,
    problem: expect.stringContaining(`${server} rejected missing@example.com`),
  };
  expect(await refused?.send(NOTICE)).toEqual(failure);
  expect(mails.map((mail) => mail.to)).toEqual([["a@example.com"]]);
  expect(mails[0]?.text).toMatch(/^To: a@example.com, missing@example.com/m);
  expect(mails[0]?.text).toMatch(/^Subject: \[weir\] 1 alarm: service-without-endpoints orders/m);
  expect(mails[0]?.text).toContain("> weir endpoints orders");
  expect(Object.fromEntries(await sendTestAlarm(file, "weir"))).toEqual({ email: failure });
});

test("the email channel sends its password only over TLS", async () => {
  const login = { user: "weir", passwordFile: fileWith("hunter2\n") };
  const open = await aMailServer({ disabledCommands: ["STARTTLS"] });
  const refused = await send({ email: { server: open.server, ...FROM, ...login } });
  expect(refused).toMatchObject({ isSent: false });
  expect(open.mails).toEqual([]);

  const ca = new TestCa(scratchFolder());
  const files = ca.issue({ names: "DNS:mail.example" });
  const [cert, key] = [readFileSync(files.cert), readFileSync(files.key)];
  const { server, mails } = await aMailServer({ cert, key });
  const trust = { ca: ca.path, serverName: "mail.example" };
  expect(await send({ email: { server, ...FROM, ...login } })).toMatchObject({ isSent: false });
  expect(await send({ email: { server, ...FROM, ...login, ...trust } })).toEqual({ isSent: true });
  expect(mails).toMatchObject([{ isTls: true, user: "weir" }]);
});

test("the error for an invalid alarm setting names the setting and its line", () => {
  const read = (text: string) => () => parseAlarmSettings({ path: "alarms.yaml", text });
  expect(read("webhook:\n  url: example.com/TOKEN")).toThrow(
    "alarms.yaml:2: webhook.url: is not an address; write https://HOST/PATH",
  );
  expect(read("rules:\n  service-slow: { abov: 3s }")).toThrow(
    /alarms.yaml:2.*did you mean above\?/,
  );
  expect(read("rules: { service-slw: off }")).toThrow(/did you mean service-slow\?/);
  const text =
    "rules:\n  service-slow: off\n  service-errors: { percent: 1, for: 5m, except: [a] }";
  expect(read(text)().rules).toEqual({
    "service-slow": { isOff: true },
    "service-errors": { isOff: false, limit: 1, forMs: 300_000, except: ["a"] },
  });
});

function channelsOf(settings: object) {
  return createAlarmChannels(parseAlarmSettings({ path: "", text: JSON.stringify(settings) }));
}

test("Slack receives escaped plain text within its size limit", async () => {
  const { url, got } = await aReceiver({ body: "ok" });
  const notice = {
    ...NOTICE,
    started: [{ ...ALARM, subject: "<!channel> & co", what: "<".repeat(2_000) }],
  };
  expect(await send({ slack: { url } }, notice)).toEqual({ isSent: true });
  const { text, mrkdwn } = JSON.parse(got[0]?.text ?? "");
  expect(mrkdwn).toBe(false);
  expect(text).toMatch(/&lt;!channel&gt; &amp; co\n(&lt;)+ \.\.\.$/);
  expect(text.length).toBeLessThanOrEqual(4_000);
  const [channel] = channelsOf({ slack: { url } });
  expect([channel?.fits?.(NOTICE), channel?.fits?.(notice)]).toEqual([true, false]);
});

test("the reason for a refusal is shown without the secret in the URL", async () => {
  const { url, host } = await aReceiver({ status: 404, body: "no_service: long-secret" });
  expect(await send({ slack: { url: `${url}/long-secret` } })).toEqual({
    isSent: false,
    problem: `${host} responded with 404: no_service: ***`,
  });
});

test("the test message names the given cluster", async () => {
  const { url, got } = await aReceiver();
  await sendTestAlarm({ path: "", text: JSON.stringify({ dingtalk: { url } }) }, "prod");
  expect(got[0]?.text).toContain("[prod]");
});

test("the recipients of a notice share one SMTP transaction, and each has its own result", async () => {
  const names: string[] = [];
  const { server, mails } = await aMailServer({
    disabledCommands: ["STARTTLS"],
    onMailFrom(_, { hostNameAppearsAs }, done) {
      names.push(hostNameAppearsAs);
      done();
    },
  });
  const to = ["a@example.com", "On Call <missing@EXAMPLE.com>", "c@example.com"];
  const channels = channelsOf({ email: { server, ...FROM, to, clientName: "weir.example.com" } });
  const results = await Promise.all(channels.map((channel) => channel.send(NOTICE)));
  expect(results.map(({ isSent }) => isSent)).toEqual([true, false, true]);
  expect(mails.map((mail) => mail.to)).toEqual([["a@example.com", "c@example.com"]]);
  expect(names).toEqual(["weir.example.com"]);
});

test.each([
  ["cp.example.com", "10.0.0.2", "cp.example.com"],
  ["weir-server-0", "10.0.0.2", "[10.0.0.2]"],
  ["localhost.localdomain", "fe80::2%eth0", "[IPv6:fe80::2]"],
])("the machine %s with the address %s greets a mail server as %s", (machine, address, name) => {
  expect(defaultClientName(machine, address)).toBe(name);
});

test("a stop aborts the deliveries that receivers have not confirmed", async () => {
  let receivedCount = 0;
  const ca = new TestCa(scratchFolder());
  const files = ca.issue({ names: "IP:127.0.0.1" });
  const { server } = await aMailServer({
    cert: readFileSync(files.cert),
    key: readFileSync(files.key),
    onData: (stream) => void stream.resume().on("end", () => receivedCount++),
  });
  const { port } = await aServer(() => void receivedCount++);
  const channels = channelsOf({
    email: { server, ...FROM, ca: ca.path },
    webhook: { url: `http://127.0.0.1:${port}` },
  });
  const stopping = new AbortController();
  const results = Promise.all(channels.map((channel) => channel.send(NOTICE, stopping.signal)));
  await waitUntil(() => expect(receivedCount).toBe(2));
  stopping.abort();
  expect((await results).map(({ isSent }) => isSent)).toEqual([false, false, false]);
});

test("a slow receiver is reported and gets no duplicate, and an alarm that it misses is counted", async () => {
  const confirmation = Promise.withResolvers<SendResult>();
  const channel = {
    name: "email",
    severity: "warning",
    send: vi.fn(() => confirmation.promise),
  } as const;
  const [clock, log] = [new FakeClock(), new FakeLog()];
  const warn = vi.spyOn(log, "warn");
  const notifier = new ChannelNotifier({
    cluster: "weir",
    groupWaitMs: 0,
    clock,
    log,
    channel,
    told() {},
  });
  notifier.update([ALARM], [ALARM]);
  await clock.advance(30_000);
  notifier.update([ALARM, SLOW], [ALARM, SLOW]);
  expect(notifier.problem).toContain("has not confirmed");
  confirmation.resolve({ isSent: true });
  await confirmation.promise;
  notifier.update([ALARM], [ALARM]);
  expect(channel.send).toHaveBeenCalledOnce();
  expect(notifier).toMatchObject({ problem: "", sentCount: 1, droppedCount: 1 });
  expect(warn).toHaveBeenLastCalledWith(
    { channel: "email", count: 1, alarms: ["service-slow orders"] },
    expect.stringContaining("dropped"),
  );
});
