import { ErrorCode, NatsError } from "nats";
import { expect, test } from "vitest";
import { explainJetStreamError } from "./jetstream-trouble.ts";
import { TimedOutError } from "./within-time.ts";

function apiError(errCode: number, code = 503, description = "no"): NatsError {
  const error = new NatsError("no", String(code));
  error.api_error = { code, err_code: errCode, description };
  return error;
}

function denied(): NatsError {
  const error = new NatsError("no", ErrorCode.PermissionsViolation);
  error.permissionContext = { operation: "publish", subject: "$JS.API.INFO" };
  return error;
}

test.each([
  [
    "JetStream has no responders",
    new NatsError("503", ErrorCode.NoResponders),
    "no-jetstream",
    /jetstream \{/,
  ],
  ["it is off", apiError(10076), "no-jetstream", /jetstream \{/],
  ["it is off for the account", apiError(10039), "no-jetstream", /account/],
  ["there is no leader", apiError(10008), "no-quorum", /majority/],
  ["the stream is offline", apiError(10118, 500), "no-quorum", /majority/],
  [
    "a new stream lacks a server",
    apiError(10005, 400, "peer offline"),
    "no-quorum",
    /peer offline.*all three/,
  ],
  ["no answer in time", new NatsError("t", ErrorCode.Timeout), "no-quorum", /majority/],
  ["no answer at all", new TimedOutError("slow"), "no-quorum", /majority.*all three/],
  ["the server has no storage left", apiError(10023), "storage-full", /max_file_store/],
  ["the account has none left", apiError(10002, 400), "storage-full", /limit of their account/],
  [
    "no server has room",
    apiError(10005, 400, "no suitable peers for placement, insufficient storage"),
    "storage-full",
    /insufficient storage/,
  ],
  [
    "the stream is full",
    apiError(10077, 503, "maximum bytes exceeded"),
    "storage-full",
    /maximum bytes/,
  ],
  ["an error without a meaning here", apiError(10109, 400, "sealed"), "other", /^sealed$/],
  ["one server for three copies", apiError(10074, 500), "other", /--policy-copies 1/],
  ["a subject is forbidden", denied(), "forbidden", /publishing to \$JS.API.INFO: .*permissions/],
  ["anything else", new Error("odd"), "other", /odd/],
] as const)("a JetStream error is classified and explained: %s", (_what, error, kind, says) => {
  const trouble = explainJetStreamError(error);
  expect(trouble.kind).toBe(kind);
  expect(trouble.message).toMatch(says);
});

test.each([10002, 10005, 10008, 10009, 10023, 10039, 10047, 10074, 10076, 10077, 10118])(
  "the explanation of JetStream error %d includes the reason that NATS gave",
  (code) => {
    expect(explainJetStreamError(apiError(code, 500, "the reason")).message).toContain(
      "the reason",
    );
  },
);
